Feature: Chains fork under a partition, and reorganise after it

  Scenario: devchain takes the longer branch
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 200
    And a cluster of 3 nodes
    And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
    When I partition the network into:
      | NODE_1 | NODE_2 |
      | NODE_3 |        |
    Then NODE_1 and NODE_3 are on branches of at least 3 blocks in 60 seconds
    When I heal the network
    Then a reorg of at least 1 blocks was seen in 60 seconds
    And all nodes converged to within 1 blocks in 60 seconds

  Scenario: litecoind takes the longer branch
    Given the application is "litecoin"
    And a cluster of 3 nodes
    When I mine 5 blocks on NODE_1
    Then all nodes have at least 5 blocks and converged to within 0 blocks in 30 seconds
    When I isolate NODE_3
    And I mine 2 blocks on the isolated node
    And I record the tip of the isolated node as "lost"
    And I mine 4 blocks on NODE_1
    Then NODE_1 and NODE_3 are on branches of at least 2 blocks in 30 seconds
    When I heal the network
    Then NODE_3 leaves the recorded block "lost" in a reorg of at least 2 blocks in 60 seconds
    And all nodes have at least 9 blocks and converged to within 0 blocks in 60 seconds

  Scenario: A node that is cut off falls behind, and syncs again
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 200
    And node "NODE_3" has user config override "leads" as "false"
    And a cluster of 3 nodes
    And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
    When I isolate NODE_3
    And I record node "NODE_1" height as "cut"
    Then node "NODE_1" reaches 6 blocks beyond recorded height "cut" in 60 seconds
    When I record the tip of node "NODE_1" as "ahead"
    Then node "NODE_3" has not the recorded block "ahead" on its chain
    When I heal the network
    Then node "NODE_3" reaches 6 blocks beyond recorded height "cut" in 60 seconds
    And all nodes converged to within 1 blocks in 60 seconds

  Scenario: A fault on the port for peers also keeps out a node that joins later
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 1000
    And a cluster of 2 nodes
    And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
    When I isolate NODE_2 on port p2p
    And I start peer NODE_3 connected to NODE_1 and NODE_2
    Then only NODE_2 leaves the chain for 5 blocks in 60 seconds
    When I heal the network
    Then all nodes converged to within 1 blocks in 60 seconds

  Scenario: An isolated node still follows its public peers
    Given the application is "devchain"
    And a local public chain of 3 nodes with 10 blocks
    And a cluster of 2 nodes
    When I isolate NODE_2
    And I record node "NODE_2" height as "cut"
    Then node "NODE_2" reaches 6 blocks beyond recorded height "cut" in 60 seconds
    And I wait for all nodes to be synced to the chain in 60 seconds
