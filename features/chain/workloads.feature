Feature: Transactions under load settle

  @wallets
  Scenario: Wallets pay each other in cycles
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 4
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 4           | 10000        |
      | 2             | 4           | 10000        |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
      | NODE_2    | 2             | BOB         | NODE_1       |
    When I perform continuous transactions on user wallets with 3 coin split outputs of 500 LGO, 2 transactions of 100 LGO each for 2 cycles and timeout of 120 seconds
    And I perform 1 stress continuous cycles with 3 transactions of 10 LGO to the next user wallet
    Then all nodes converged to within 2 blocks in 30 seconds

  @wallets
  Scenario: A scenario is declared as a whole
    Given the application is "devchain"
    And deployer is "local"
    And topology has 2 validators and 1 executors
    And wallets total funds is 1000000 split across 50 users
    And transactions rate is 3 per block using 50 users
    And run duration is 5 seconds
    And expect consensus liveness
    And consensus liveness lag allowance is 2
    When run scenario
    Then scenario should succeed
