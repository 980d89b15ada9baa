Feature: Claims about final transactions fail when they are false or unknown

  Background:
    Given the application is "devchain"
    And I have deployment config override "block_time_ms" as "100"
    And the cluster uses cryptarchia security parameter 2
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 2           | 500          |
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to |
      | NODE_1    | 1             | ALICE       |              |
      | NODE_1    | 2             | BOB         |              |

  # fails with: <error>
  @false
  Scenario Outline: No transaction was sent
    Then <claim> within 5 seconds

    Examples:
      | claim                       | error     |
      | 1 more transaction is final | waited 5s |

    @inconclusive
    Examples:
      | claim                                  | error                       |
      | every node has every final transaction | no transaction became final |

  Rule: Payments are final before and after a snapshot

    Background:
      Given I send 1 transactions of 50 LGO each from wallet "ALICE" to wallet "BOB"
      And wallet "ALICE" has all submitted transactions settled in 30 seconds
      And I create a snapshot "early" of NODE_1
      And I send 1 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
      And every node has every final transaction within 30 seconds

    # fails with: a final transaction is missing
    @false
    Scenario: The node goes back to earlier data
      When I stop NODE_1
      And I restore NODE_1 from snapshot "early" of NODE_1
      And I start NODE_1
      Then every node has every final transaction within 3 seconds

    # fails with: waited
    @silent
    Scenario Outline: The node hangs
      When I send 1 transactions of 100 LGO each from wallet "ALICE" to wallet "BOB"
      And NODE_1 hangs
      Then <claim> within 2 seconds

      Examples:
        | claim                                  |
        | 1 more transaction is final            |
        | every node has every final transaction |
