Feature: Logos

  Scenario: A payment is settled before it is final
    Given the application is "priced"
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 1           | 5000         |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
    Then gas prices on NODE_1 at the genesis block equal the genesis gas prices
    When I send 1 transactions of 70 LGO each from wallet "ALICE" to wallet "NODE_1_WALLET"
    Then wallet "ALICE" has all submitted transactions settled in 60 seconds
