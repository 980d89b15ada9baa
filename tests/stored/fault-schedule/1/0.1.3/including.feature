Feature: Random faults

  Scenario: Nodes and a dependency
    Given the application is "service"
    And a cluster of 3 nodes
    When I inject random kills and pauses for 60 seconds, including DB
