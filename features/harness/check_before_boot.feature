Feature: Mistakes are found before anything starts

  A mistake in a feature is reported like a compiler error: with the file, the line and a marked
  excerpt, and before any process is started.

  Scenario: A lifecycle step on a borrowed node is refused before the scenario does anything
    When I run the harness on this feature:
      """
      Feature: Borrowed nodes
        Scenario: A public node is stopped
          Given external nodes:
            | node     | url                   |
            | PUBLIC_1 | http://10.0.0.9:18080 |
          And a cluster of 3 nodes
          When I stop PUBLIC_1
      """
    Then the exit code is 2
    And it prints "refused to stop PUBLIC_1: it is borrowed"
    And it prints "self.feature:7"
    And it prints "nothing was started"
    And it does not print "pid "

  Scenario: An unknown node name lists the known ones
    When I run the harness on this feature:
      """
      Feature: A typo
        Scenario: There is no fourth node
          Given a cluster of 3 nodes
          When I kill NODE_4
      """
    Then the exit code is 2
    And it prints "NODE_4"
    And it prints "known nodes: NODE_1, NODE_2, NODE_3"
    And it prints "nothing was started"

  Scenario: An undefined step fails the run and shows similar steps
    When I run the harness on this feature:
      """
      Feature: An unknown phrase
        Scenario: The step has no definition
          Given a cluster of 3 knots
      """
    Then the exit code is 2
    And it prints "a cluster of {count} node(s)"
    And it prints "self.feature:3"

  Scenario: A malformed table is shown
    When I run the harness on this feature:
      """
      Feature: A bad table
        Scenario: The columns are wrong
          Given external nodes:
            | name |
            | A    |
      """
    Then the exit code is 2
    And it prints "a table with the columns node, url"

  Scenario: Wallets, configuration paths and connections are checked
    When I run the harness on this feature:
      """
      Feature: Mistakes
        Scenario: A chain has no keys
          Given the application is "devchain"
          And a cluster of 1 node
          When I write 3 keys

        Scenario: An unknown wallet
          Given the application is "devchain"
          And a cluster of 1 node
          Then wallet "BOB" has 1 or more LGO in 5 seconds

        Scenario: An unknown configuration path
          Given I have user config override "hartbeat_ms" as "80"
          And a cluster of 1 node

        Scenario: A configuration path of one node
          Given a cluster of 1 node
          When I restart NODE_1 with user config override "log.levle" as "debug"

        Scenario: Nodes that wait for each other
          Given the application is "devchain"
          And I start nodes with wallet resources:
            | node_name | account_index | wallet_name | connected_to |
            | NODE_1    |               |             | NODE_2       |
            | NODE_2    |               |             | NODE_1       |
      """
    Then the exit code is 2
    And it prints "devchain does not support key-value steps"
    And it prints "known wallets: NODE_1_WALLET"
    And it prints "the nearest known path is"
    And it prints "heartbeat_ms"
    And it prints "log.levle"
    And it prints "NODE_1 -> NODE_2 -> NODE_1"
    And it prints "nothing was started"

  Scenario: A dry run checks and starts nothing
    Given the harness is called with "--dry-run"
    When I run the harness on this feature:
      """
      Feature: Dry run
        Scenario: Three nodes
          Given a cluster of 3 nodes
          Then the nodes agree on a leader within 15 seconds
      """
    Then the exit code is 0
    And it prints "checked 1 scenario"
    And it does not print "pid "

  Scenario: A list names the files with errors
    Given the harness is called with "--list"
    When I run the harness on this feature:
      """
      Feature: Half written
        Scenario: Three nodes
          Given a cluster of 3 nodes
          and the rest
      """
    Then the exit code is 2
    And it prints "self.feature:4: the feature is not Gherkin"
    And it prints "0 tests"

  Scenario: Many undefined steps are summarised by phrase
    When I run the harness on this feature:
      """
      Feature: Written for another tool
        Scenario Outline: An order of <count> items
          Given a shop with "books"
          And a basket
          When I put <count> items into the basket
          And I log in as "alice"
          And I pay
          Then an invoice is sent
          And an invoice is sent

          Examples:
            | count |
            | 1     |
            | 2     |
      """
    Then the exit code is 2
    And it prints "7 undefined steps with 6 phrases"
    And it prints "I put {int} items into the basket"
    And it prints "nothing was started"
