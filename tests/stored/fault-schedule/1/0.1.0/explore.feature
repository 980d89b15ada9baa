Feature: Random faults

  Scenario: A node survives its faults
    Given the application is "locker"
    And a cluster of 2 nodes
    When I inject random kills and pauses for 5 seconds
    Then 2 nodes are running
