Feature: The run that wrote the snapshot

  Scenario: A chain with two stakes and a payment
    Given the application is "logos-rehearsal"
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 1           | 5000         |
      | 2             | 0           | 0            |
    And I have a cluster with capacity of 2 nodes
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
      | NODE_2    | 2             | BOB         | NODE_1       |
    When I send 1 transactions of 123 LGO each from wallet "ALICE" to wallet "BOB"
    Then wallet "BOB" has exactly 123 LGO in 60 seconds
    And NODE_1 is at height 3 in 60 seconds
    When I create a snapshot "staked" of NODE_1
