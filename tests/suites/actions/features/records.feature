Feature: The record of a failed job

  Background:
    Given the application is "server"
    And a cluster of 1 node

  Scenario: Load gets it from the start
    When I keep sending GET /builds/4 5 times a second
    And the cluster runs for 2 seconds
    Then no request has failed

  Scenario: A step gets it
    When I send POST /builds to NODE_1
    Then NODE_1 is running
