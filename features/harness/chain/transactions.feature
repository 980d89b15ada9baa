Feature: A wait for a payment explains its failure

  Background:
    Given the application is "devchain"
    And the cluster uses cryptarchia security parameter 6

  Rule: A wait that cannot succeed fails early

    Scenario: No payment and no block is possible
      When I run the harness on this feature:
        """
        Feature: Impossible waits
          Background:
            Given the application is "devchain"
            And I have a cluster with capacity of 1 nodes

          Scenario: A wallet without funds
            Given I start nodes with wallet resources:
              | node_name | account_index | wallet_name | connected_to |
              | NODE_1    | 7             | CAROL       |              |
            Then wallet "CAROL" has 1 or more outputs in 300 seconds

          Scenario: A node that makes no blocks
            Given I have user config override "leads" as "false"
            When I start node "NODE_1"
            Then node "NODE_1" is at height 1 in 300 seconds
        """
      Then the exit code is 1
      And it prints "no transaction is pending that could change it"
      And it prints "no running node makes blocks"

  Rule: An unknown result is not reported as a missing transaction

    Scenario: No transaction was sent, and no node could be queried
      When I run the harness on this feature:
        """
        Feature: Unseen
          Background:
            Given the application is "devchain"
            And the genesis block has the following wallet resources:
              | account_index | token_count | token_amount |
              | 1             | 2           | 1000         |
            And I start nodes with wallet resources:
              | node_name | account_index | wallet_name | connected_to |
              | NODE_1    | 1             | ALICE       |              |

          Scenario: Nothing was sent
            Then wallet "ALICE" has all submitted transactions settled in 5 seconds

          Scenario: All nodes are stopped
            When I prepare transfer transaction "never" of 10 LGO from wallet "ALICE" to wallet "ALICE"
            And I stop all nodes
            Then transaction "never" is not included in 1 seconds
        """
      Then the exit code is 1
      And it prints "wallet ALICE has submitted no transaction"
      And it prints "the invariant was never seen to be true"
      And it prints "NODE_1: not running"
