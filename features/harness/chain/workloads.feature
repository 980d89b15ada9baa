Feature: Declared scenarios and command files report their results

  Scenario: A declared scenario fails even if no step checks its result
    When I run the harness on this feature:
      """
      Feature: Declared
        Scenario: No node makes blocks
          Given the application is "devchain"
          And I have user config override "leads" as "false"
          And topology has 1 validators
          And transactions rate is 1 per block
          And run duration is 1 seconds
          When run scenario
      """
    Then the exit code is 1
    And it prints "no transfer was sent"

  Scenario: A file of commands controls the wallets
    Given the harness finds the file "commands":
      """
      COIN_SPLIT, wallet 'ALICE', outputs 3, value 500
      SEND, num_transactions 2, value 100, from 'ALICE', to 'BOB'
      VERIFY, wallet 'BOB', wallet_state_type 'on-chain', outputs 4, value 20200, time_out 30
      SNED, transactions 1
      VERIFY_MAX, wallet 'ALICE', wallet_state_type 'encumbered', outputs 0, value 0, time_out 30
      VERIFY_MIN, wallet 'BOB', wallet_state_type 'available', outputs 5, value 1, time_out 1
      BALANCE, wallet 'BOB'
      CLEAR_ENCUMBRANCES_ALL_WALLETS
      CONTINUOUS_FUNDING_WALLETS, coin_split_outputs 2, coin_split_value 500, transactions 1, value 10, cycles 1
      CRYPTARCHIA_INFO_ALL_NODES
      STOP
      BALANCE_ALL_WALLETS
      """
    And the harness has the path of "commands" in the variable CUCUMBER_MANUAL_COMMAND_FILE
    When I run the harness on this feature:
      """
      Feature: Manual control
        Scenario: Commands
          Given the application is "devchain"
          And the genesis block has the following wallet resources:
            | account_index | token_count | token_amount |
            | 1             | 2           | 10000        |
            | 2             | 2           | 10000        |
          And I start nodes with wallet resources:
            | node_name | account_index | wallet_name | connected_to |
            | NODE_1    | 1             | ALICE       |              |
            | NODE_1    | 2             | BOB         |              |
          When I perform manual control of transactions for all wallets no time-out
      """
    Then it prints "value 20200, time_out 30: done"
    And it prints "commands:4: SNED, transactions 1: invalid: unknown command"
    And it prints "value 0, time_out 30: done"
    And it prints "time_out 1: failed"
    And it prints "BOB: 20200 LGO in 4 outputs"
    And it prints "CLEAR_ENCUMBRANCES_ALL_WALLETS: done"
    And it prints "cycles 1: done"
    And it prints "CRYPTARCHIA_INFO_ALL_NODES: done"
    And it does not print "BALANCE_ALL_WALLETS"
    And the exit code is 1

  Scenario: Commands for all wallets, for snapshots and for restarts
    Given the harness finds the file "commands":
      """
      COIN_SPLIT_ALL_USER_WALLETS, splits_per_wallet 2, outputs 3, value 100
      VERIFY_MIN_AVAILABLE_OUTPUTS_ALL_USER_WALLETS, min_outputs 8, timeout_seconds 30
      VERIFY_MAX, wallet 'ALICE', wallet_state_type 'on-chain', value 19980, time_out 30
      CONTINUOUS_NEXT_WALLET_USER_WALLETS, cycles 1, num_transactions 2, value 5, epochs_headroom 0
      CONTINUOUS_ROUND_ROBIN_USER_WALLETS, coin_split_outputs 2, coin_split_value 50, num_transactions 1, value 5, cycles 1, epochs_headroom 0
      CREATE_SNAPSHOT_ALL_NODES, snapshot_name 'all'
      CREATE_SNAPSHOT_NODE, snapshot_name 'one', node_name 'NODE_1'
      RESTART_NODE, node_name 'NODE_1'
      VERIFY_MIN, wallet 'ALICE', wallet_state_type 'available', outputs 13, time_out 30
      STOP
      """
    And the harness has the path of "commands" in the variable CUCUMBER_MANUAL_COMMAND_FILE
    When I run the harness on this feature:
      """
      Feature: Manual control
        Scenario: Commands
          Given the application is "devchain"
          And the cluster uses cryptarchia security parameter 1
          And the genesis block has the following wallet resources:
            | account_index | token_count | token_amount |
            | 1             | 2           | 10000        |
          And I start nodes with wallet resources:
            | node_name | account_index | wallet_name | connected_to |
            | NODE_1    | 1             | ALICE       |              |
          When I perform manual control of transactions for all wallets no time-out
          Then wallet "ALICE" has exactly 19940 LGO in 30 seconds
      """
    Then the exit code is 0
    And it prints "RESTART_NODE, node_name 'NODE_1': done"

  Scenario: A command releases the outputs of a pending transaction
    Given the harness finds the file "commands":
      """
      COIN_SPLIT, wallet 'ALICE', outputs 2, value 100
      VERIFY, wallet 'ALICE', wallet_state_type 'encumbered', outputs 1, value 10000, time_out 30
      CLEAR_ENCUMBRANCES, wallet 'ALICE'
      VERIFY, wallet 'ALICE', wallet_state_type 'available', outputs 1, value 10000, time_out 30
      STOP
      """
    And the harness has the path of "commands" in the variable CUCUMBER_MANUAL_COMMAND_FILE
    When I run the harness on this feature:
      """
      Feature: Manual control
        Scenario: No blocks
          Given the application is "devchain"
          And I have user config override "leads" as "false"
          And the genesis block has the following wallet resources:
            | account_index | token_count | token_amount |
            | 1             | 1           | 10000        |
          And I start nodes with wallet resources:
            | node_name | account_index | wallet_name | connected_to |
            | NODE_1    | 1             | ALICE       |              |
          When I perform manual control of transactions for all wallets no time-out
      """
    Then the exit code is 0
    And it does not print ": invalid: "
