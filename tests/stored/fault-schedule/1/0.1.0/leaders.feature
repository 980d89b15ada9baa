Feature: Random faults

  Scenario: Faults that aim at roles
    Given the application is "openraft-kv"
    And a cluster of 3 nodes
    When I inject random kills, pauses, partitions and restarts for 60 seconds
