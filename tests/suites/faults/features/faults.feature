Feature: Faults

  Scenario: The state of a fault exists only while it lasts
    Given the application is "archive"
    And a cluster of 1 node
    When I inject freeze on NODE_1
    And I heal freeze on NODE_1
    Then NODE_1 is running

  Scenario: A node finds its damage after two starts
    Given the application is "archive"
    And a cluster of 2 nodes
    And damaged nodes may refuse to start
    When I stop NODE_1
    And I flip a bit in "archive" of NODE_1
    And I start NODE_1
    And I restart NODE_1
    And I send scrub to NODE_1
    And the cluster runs for 1 second
    Then NODE_2 is running
