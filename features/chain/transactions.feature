Feature: Payments on a chain

  Scenarios with the tag for wallets also run on "logos-rehearsal", in a test of the installed command.

  Background:
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 6

  @wallets
  Rule: A payment changes the balances of both wallets

    Background:
      Given we have a sponsored genesis fee account with 200 tokens of 1000 value each
      And the genesis block has the following wallet resources:
        | account_index | token_count | token_amount |
        | 1             | 1           | 100000       |
        | 2             | 1           | 100          |
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | ALICE       |              |
        | NODE_2    | 2             | BOB         | NODE_1       |

    Scenario: A coin is split, and its parts are sent
      When I do a coin split for "ALICE" of 20 UTXOs valued at 100 LGO tokens each
      Then wallet "ALICE" has 21 or more outputs in 20 seconds
      And wallet "ALICE" has 21 or more outputs and exactly 100000 LGO in 20 seconds
      When I send 20 transactions of 50 LGO each from wallet "ALICE" to wallet "BOB"
      Then wallet "BOB" has exactly 1100 LGO in 30 seconds
      And wallet "ALICE" has exactly 99000 LGO in 30 seconds
      And wallet "ALICE" has 0 or less encumbered outputs in 20 seconds
      And wallet "ALICE" has all submitted transactions settled in 60 seconds
      And tracked wallet fees equal sponsored fee account spent fees
      And I verify each wallet has minimum 1 outputs "available" in 10 seconds
      And I log wallet balances for all wallets

    Scenario: Many outputs in one transaction
      When I send one transaction with 30 outputs of 10 LGO each from wallet "ALICE" to wallet "BOB"
      Then wallet "BOB" has exactly 31 outputs in 20 seconds
      And wallet "BOB" has exactly 400 LGO in 30 seconds
      And wallet "BOB" has exactly 31 outputs and exactly 400 LGO in 30 seconds
      And wallet "BOB" has 31 or less outputs in 30 seconds
      And wallet "BOB" has 31 or more outputs and 400 or more LGO in 30 seconds
      And wallet "BOB" has 31 or less outputs and 400 or less LGO in 30 seconds

    Scenario: Data is written to the chain
      When I submit inscription transaction "words" of 24 KiB from wallet "ALICE"
      Then transaction "words" is included on node "NODE_2" in 20 seconds
      And wallet "ALICE" has exactly 100000 LGO in 30 seconds

    Scenario: The same transaction at several nodes is included once
      When I prepare transfer transaction "once" of 70 LGO from wallet "ALICE" to wallet "BOB"
      And I submit prepared transaction "once" to nodes:
        | node_name |
        | NODE_1    |
        | NODE_2    |
      Then transaction "once" is included on node "NODE_1" in 20 seconds
      And transaction "once" is not pending in mempool of all nodes in 20 seconds
      And transaction "once" remains not pending in mempool of all nodes for 3 blocks in 30 seconds
      And wallet "BOB" has exactly 170 LGO in 10 seconds

    Scenario: Invalid transactions are never included
      When I submit invalid transfer transaction "forged" to node "NODE_1"
      And I try to submit invalid transaction "forged" to node "NODE_2"
      Then transaction "forged" is not included for 3 blocks in 60 seconds
      And transaction "forged" is not pending in mempool of all nodes in 30 seconds
      And wallet "ALICE" has exactly 100000 LGO in 30 seconds

  @wallets
  Rule: Many wallets can pay each other

    Scenario: Transfers over ten nodes
      Given we have a sponsored genesis fee account with 400 tokens of 1000 value each
      And the genesis block has the following wallet resources:
        | account_index | token_count | token_amount |
        | 1             | 40          | 100          |
        | 2             | 40          | 100          |
        | 3             | 40          | 100          |
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to   |
        | NODE_1    | 1             | W1          |                |
        | NODE_2    | 2             | W2          | NODE_1         |
        | NODE_3    | 3             | W3          | NODE_1, NODE_2 |
        | NODE_4    |               |             | NODE_2, NODE_3 |
        | NODE_5    |               |             | NODE_2, NODE_3 |
        | NODE_6    |               |             | NODE_4, NODE_5 |
        | NODE_7    |               |             | NODE_4, NODE_5 |
        | NODE_8    |               |             | NODE_6, NODE_7 |
        | NODE_9    |               |             | NODE_6, NODE_7 |
        | NODE_10   |               |             | NODE_8, NODE_9 |
      When I perform 1 coin split transactions for each user wallet with 5 outputs of 20 LGO each
      And I send 30 transactions of 10 LGO each from wallet "W1" to wallet "W2"
      And I send 30 transactions of 10 LGO each from wallet "W2" to wallet "W3"
      And I send 30 transactions of 10 LGO each from wallet "W3" to wallet "W1"
      Then wallet "W1" has all submitted transactions included in 60 seconds
      And wallet "W2" has all submitted transactions included in 60 seconds
      And wallet "W3" has all submitted transactions included in 60 seconds
      And wallet "W1" has exactly 4000 LGO in 20 seconds
      And all nodes converged to within 2 blocks in 30 seconds

  @wallets
  Rule: A wallet pays its fees unless a sponsor does

    Scenario: A wallet pays its own fees
      Given the genesis block has the following wallet resources:
        | account_index | token_count | token_amount |
        | 1             | 1           | 100000       |
        | 2             | 1           | 100          |
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | ALICE       |              |
        | NODE_2    | 2             | BOB         | NODE_1       |
      When I send 1 transactions of 1000 LGO each from wallet "ALICE" to wallet "BOB"
      Then wallet "BOB" has exactly 1100 LGO in 20 seconds
      And wallet "ALICE" has 98999 or less LGO in 10 seconds
      And wallet "ALICE" has 98000 or more LGO in 10 seconds

  @wallets
  Rule: Each node has a funding wallet

    Scenario: It has funds from the genesis block
      Given no nodes are declared as blend providers
      And I have a cluster with capacity of 2 nodes
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    | 2             | BOB         | NODE_1       |
      Then wallet "NODE_1_WALLET_FUNDING" has exactly 1 outputs and 1000000 LGO in 20 seconds
      When I send 1 transactions of 500 LGO each from wallet "NODE_1_WALLET_FUNDING" to wallet "BOB"
      Then wallet "BOB" has exactly 1 outputs and 500 LGO in 20 seconds
      And wallet "NODE_1_WALLET_FUNDING" has all submitted transactions included in 20 seconds
