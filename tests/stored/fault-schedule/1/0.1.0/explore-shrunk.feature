# Found in explore.feature:3 with the seed 1: a node logs an alarm.
# Shrunk from 2 faults to 1. Hit rate: 3 of 3 runs.
Feature: Random faults

  Scenario: A node survives its faults
    Given the application is "locker"
    Given a cluster of 2 nodes
    When the cluster runs for 0.5 s
    And I kill "NODE_1"
    And the cluster runs for 0.5 s
    And I start the stopped nodes
    Then 2 nodes are running
