Feature: Nodes keep one chain

  Background:
    Given the application is "devchain"
    # No block becomes final in these scenarios, so any branch can be replaced.
    And the cluster uses cryptarchia security parameter 200

  Scenario: A fork is resolved
    Given a cluster of 3 nodes
    And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
    When these nodes and the others refuse each other as peers:
      | node_name |
      | NODE_3    |
    Then NODE_1 and NODE_3 are on branches of at least 3 blocks in 60 seconds
    When all nodes accept each other as peers again
    Then a reorg of at least 1 blocks was seen in 30 seconds
    And all nodes converged to within 1 blocks in 30 seconds

  Scenario: Nodes sync to a public chain, also after a crash
    Given a local public chain of 3 nodes with 10 blocks
    And a cluster of 2 nodes
    Then I wait for all nodes to be synced to the chain in 60 seconds
    And from now on, all nodes stay synced to the public chain
    When I kill NODE_2
    And I start NODE_2
