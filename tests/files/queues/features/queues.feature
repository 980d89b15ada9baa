Feature: Queues

  Scenario Outline: Through <application>
    Given the application is "<application>"
    And a cluster of 1 node
    And 2 clients keep enqueuing to and dequeuing from 1 queue
    When 20 more operations succeed within 5 minutes
    Then no acknowledged write is lost
    And no message is doubled

    Examples:
      | application |
      | requests    |
      | driver      |
