Feature: Logs

  Scenario Outline: Through <application>
    Given the application is "<application>"
    And a cluster of 1 node
    And 3 clients keep sending to and polling 2 logs
    When 100 more operations succeed within 5 minutes
    Then the logs are consistent
    And no message is doubled

    Examples:
      | application |
      | consoles    |
      | requests    |
      | driver      |
