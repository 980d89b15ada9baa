Feature: Random faults

  Scenario: Disks and clocks
    Given the application is "syncer"
    And a cluster of 3 nodes
    When I inject random power losses, slow disks, failing disks and clock jumps for 90 seconds
