Feature: Random faults

  Scenario: Partitions into halves
    Given the application is "sleeper"
    And a cluster of 5 nodes
    When I inject random partitions, restarts, pauses and kills for 90 seconds
