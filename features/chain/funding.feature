@wallets
Feature: Nodes fund payments, and fees are exact

  Background:
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 3
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 2           | 20000        |
      | 2             | 1           | 10000        |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
      | NODE_1    | 2             | BOB         |              |
      | NODE_1    | 3             | CAROL       |              |

  Scenario: The wallet of a node chooses the outputs
    When wallet "ALICE" sends 3 notes of 5000 LGO to node "NODE_1" funding wallet as "top-up"
    Then wallet "NODE_1_WALLET" has exactly 4 outputs and 1015000 LGO in 30 seconds
    When I fund a transaction paying 7 LGO from node "NODE_1" wallet to wallet "CAROL" as "paid first"
    And I fund 3 transactions paying 10 LGO from node "NODE_1" wallet to wallet "CAROL" retrying every 1 seconds for 30 seconds each as prefix "paid"
    And I concurrently fund the following transfers:
      | amount | funding_wallets | recipient_wallet | node   | alias      |
      | 100    | ALICE, BOB      | CAROL            | NODE_1 | paid left  |
      | 100    | ALICE, BOB      | CAROL            | NODE_1 | paid right |
    Then all transactions with prefix "paid" are finalized on node "NODE_1" in 60 seconds
    And transaction "paid_3" is included on node "NODE_1" in 30 seconds
    And wallet "CAROL" has exactly 6 outputs and 237 LGO in 30 seconds
    And node "NODE_1" alone reaches height 4 in 30 seconds

  Scenario: A refused payment is requested again until the funds have come
    When wallet "ALICE" sends 1 notes of 30000 LGO to node "NODE_1" funding wallet as "top-up"
    And I fund 1 transactions paying 1010000 LGO from node "NODE_1" wallet to wallet "CAROL" retrying every 1 seconds for 30 seconds each as prefix "large"
    Then wallet "CAROL" has exactly 1010000 LGO in 30 seconds

  Scenario: The lowest fee is enough, and one less is not
    When I submit an exactly funded self-transfer from wallet "ALICE" via node "NODE_1" as "exact"
    And I submit a self-transfer underfunded by 1 LGO from wallet "BOB" via node "NODE_1" as "short"
    And I submit a stateless-invalid transfer transaction "empty" to node "NODE_1"
    Then transaction "empty" is rejected during preverification
    And wallet "ALICE" is debited exactly the fee of transaction "exact" in 30 seconds
    And transaction "short" is not included for 3 blocks in 30 seconds
    And wallet "BOB" has exactly 10000 LGO in 30 seconds
    And wallet "BOB" has exactly 0 encumbered outputs in 30 seconds

  Scenario: Wallets are drained
    When I do a coin split for "ALICE" of 40 UTXOs valued at 100 LGO tokens each
    And I drain wallet "ALICE" into "BOB"
    Then wallet "BOB" has exactly 2 outputs in 30 seconds
    And wallet "ALICE" has exactly 0 outputs in 30 seconds
    When I drain all node "NODE_1" wallets into "CAROL"
    Then wallet "CAROL" has exactly 2 outputs and 1040000 or more LGO in 30 seconds
    And wallet "NODE_1_WALLET" has exactly 0 outputs in 30 seconds

  Scenario: A wallet that never had outputs is empty, and draining it changes nothing
    Then wallet "CAROL" has exactly 0 outputs in 30 seconds
    When I drain wallet "CAROL" into "BOB"
    Then wallet "BOB" has exactly 1 outputs and 10000 LGO in 30 seconds
