Feature: Random faults

  Scenario: Only dependencies
    Given the application is "service"
    And a cluster of 3 nodes
    When I inject random kills and pauses for 60 seconds, only on DB and CACHE
