@wallets
Feature: Transactions are pending before they are in a block

  The nodes hold their transactions until a step has seen them. Otherwise a block could come first.

  Background:
    Given the application is "devchain"
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 2           | 5000         |

  Scenario: A submitted transaction moves from the mempool into a block of a fast chain
    Given I have deployment config override "time.slot_duration" as "seconds(0.01)"
    And I have deployment config override "cryptarchia.slot_activation_coeff.denominator" as "5"
    And I have user config override "cryptarchia.service.bootstrap.prolonged_bootstrap_period" as "seconds(0)"
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
    And node "NODE_1" is at height 2 in 30 seconds
    And I send POST /devchain/mempool/hold to NODE_1
    When I submit funded transfer transaction "quick" of 100 LGO from wallet "ALICE" to wallet "ALICE"
    Then transaction "quick" is pending in mempool of nodes in 30 seconds:
      | node_name |
      | NODE_1    |
    When I send POST /devchain/mempool/release to NODE_1
    Then transaction "quick" is included on node "NODE_1" in 30 seconds
    And transaction "quick" is not pending in mempool of all nodes in 30 seconds

  Scenario: Groups without a connection settle a transaction each on its own chain
    Given the cluster uses cryptarchia security parameter 2
    And I have a cluster with capacity of 2 nodes
    And we will have distinct node groups to query wallet balances:
      | group_name | node_name |
      | LEFT       | NODE_1    |
      | RIGHT      | NODE_2    |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
      | NODE_2    | 2             | BOB         |              |
    And I send POST /devchain/mempool/hold to NODE_1
    And I send POST /devchain/mempool/hold to NODE_2
    When I prepare transfer transaction "both" of 100 LGO from wallet "ALICE" to wallet "BOB"
    And I submit prepared transaction "both" to nodes:
      | node_name |
      | NODE_1    |
      | NODE_2    |
    Then transaction "both" is pending in mempool of nodes in 30 seconds:
      | node_name |
      | NODE_1    |
      | NODE_2    |
    When I send POST /devchain/mempool/release to NODE_1
    And I send POST /devchain/mempool/release to NODE_2
    And I send 1 transactions of 7 LGO each from wallet "ALICE" to wallet "BOB"
    Then wallet "ALICE" has all submitted transactions settled in 60 seconds
    And wallet "BOB" has exactly 100 LGO in 30 seconds
