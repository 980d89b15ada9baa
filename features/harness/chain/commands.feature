Feature: Each line of a command file runs once, or fails the step

  Background:
    Given the harness has the path of "commands" in the variable CUCUMBER_MANUAL_COMMAND_FILE

  Scenario: A misspelt check fails the step
    Given the harness finds the file "commands":
      """
      VERIFY_MNI, wallet 'NODE_1_WALLET', wallet_state_type 'on-chain', outputs 9, value 1, time_out 1
      STOP
      """
    When I run the harness on this feature:
      """
      Feature: Commands
        Scenario: A typo
          Given the application is "devchain"
          And a cluster of 1 node
          When I perform manual control of transactions for all wallets no time-out
      """
    Then the exit code is 1
    And it prints "time_out 1: not run: unknown command"

  Scenario: A command that comes too late fails the step
    Given the harness finds the file "commands":
      """
      BALANCE_ALL_WALLETS
      """
    When I run the harness on this feature:
      """
      Feature: Commands
        Scenario: No time
          Given the application is "devchain"
          And a cluster of 1 node
          When I perform manual control of transactions for all wallets for 0 seconds
      """
    Then the exit code is 1
    And it prints "BALANCE_ALL_WALLETS: not run: the step ended before it"

  Rule: A payment is never repeated

    Background:
      Given the harness finds the file "commands":
        """
        BALANCE_OF, wallet 'BOB'
        SEND, transactions 1, value 70, from 'NODE_1_WALLET', to 'BOB'
        """
      And I start the harness on this feature:
        """
        Feature: Commands
          Scenario: Two steps read one file
            Given the application is "devchain"
            And I start nodes with wallet resources:
              | node_name | account_index | wallet_name | connected_to |
              | NODE_1    | 2             | BOB         |              |
            When I perform manual control of transactions for all wallets no time-out
            And I perform manual control of transactions for all wallets no time-out
            Then wallet "NODE_1_WALLET" has all submitted transactions included in 30 seconds
            And wallet "BOB" has exactly 70 LGO in 30 seconds
        """
      And it prints "to 'BOB': done" within 60 seconds

    Scenario: An invalid line above it is corrected
      When the harness finds the file "commands":
        """
        BALANCE, wallet 'BOB'
        SEND, transactions 1, value 70, from 'NODE_1_WALLET', to 'BOB'
        STOP
        STOP
        """
      Then the harness ends within 90 seconds
      And the exit code is 0
      And it prints "BALANCE, wallet 'BOB': done"

    Scenario: Its own line is changed
      When the harness finds the file "commands":
        """
        SEND, transactions 1, value 71, from 'NODE_1_WALLET', to 'BOB'
        STOP
        """
      Then the harness ends within 90 seconds
      And the exit code is 1
      And it prints "was changed or removed after it ran, so line 1 was not run"
      And it does not print "value 71, from 'NODE_1_WALLET', to 'BOB': done"
