Feature: New rules take effect at the beginning of an epoch

  Scenario: The one node that was not upgraded leaves the chain
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 200
    And a cluster of 3 nodes
    When I restart NODE_1 as "new"
    And I restart NODE_2 as "new"
    Then all nodes have at least 3 blocks and converged to within 1 blocks in 30 seconds
    And no node has reached epoch 10
    And all nodes reach epoch 10 in 60 seconds
    And only NODE_3 leaves the chain for 10 blocks in 60 seconds
