Feature: Crash points in a cluster

  Scenario: Writes survive faults of disks
    Given the application is "syncer"
    And a cluster of 3 nodes
    When I write 2 keys
    And I inject random power losses and failing disks for 2 seconds
    Then no acknowledged write is lost
