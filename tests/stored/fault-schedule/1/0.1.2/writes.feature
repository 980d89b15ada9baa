Feature: Random faults

  Scenario: Partial writes and failed syncs
    Given the application is "syncer"
    And a cluster of 3 nodes
    When I inject random torn writes, reordered writes and sync errors for 90 seconds
