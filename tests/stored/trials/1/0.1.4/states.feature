Feature: Crash points

  Scenario: A node recovers
    Given the application is "locker"
    And a cluster of 1 node
    When I inject random kills for 2 seconds
    Then NODE_1 is running
