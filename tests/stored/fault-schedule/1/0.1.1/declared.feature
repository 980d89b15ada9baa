Feature: Random faults

  Scenario: Declared faults
    Given the application is "faults"
    And a cluster of 3 nodes
    When I inject random declared faults and kills for 60 seconds
