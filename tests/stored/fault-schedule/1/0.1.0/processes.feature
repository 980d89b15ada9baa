Feature: Random faults

  Scenario: Faults of processes
    Given the application is "sleeper"
    And a cluster of 3 nodes
    When I inject random kills, pauses and restarts for 30 seconds
