Feature: A stored snapshot

  Scenario: A new cluster has the payment of take.feature
    Given the application is "logos-rehearsal"
    And I will initialize started nodes from snapshot "staked" source NODE_1
    And I have a cluster with capacity of 1 nodes
    When I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 2             | BOB         |              |
    Then wallet "BOB" has exactly 123 LGO in 60 seconds
    And NODE_1 is at height 3 in 60 seconds
