Feature: Chain drivers

  Scenario: A payment from the genesis block
    Given the application is "coin"
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 1           | 500          |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
      | NODE_1    | 2             | BOB         |              |
    Then no node has reached epoch 1
    When I submit funded transfer transaction "rent" of 70 LGO from wallet "ALICE" to wallet "BOB"
    Then transaction "rent" is included on node "NODE_1" in 60 seconds
    And wallet "ALICE" has exactly 420 LGO in 60 seconds
    And NODE_1 reaches slot 10 in 60 seconds
