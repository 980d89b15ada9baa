Feature: Transactions

  Scenario Outline: Through <application>
    Given the application is "<application>"
    And a cluster of 1 node
    And 4 clients keep running transactions on 2 keys
    When 300 more operations succeed within 5 minutes
    Then the transactions are strictly serializable
    And no acknowledged write is lost

    Examples:
      | application |
      | consoles    |
      | requests    |
      | driver      |
