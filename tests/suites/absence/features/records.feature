Feature: Records with a field for errors

  Background:
    Given the application is "server"
    And a cluster of 1 node

  Scenario: The record of a failed job lacks a text
    When I send GET /builds/4 to NODE_1
    Then the answer does not contain "token"

  Scenario: A job loses the fields about its progress when it fails
    When I send GET /builds/5 to NODE_1
    And I send GET /builds/5 to NODE_1
    Then the answer does not contain "token"

  Scenario: Only the second report lists an error
    When I send POST /scans to NODE_1
    And I send POST /scans to NODE_1
    Then NODE_1 is running

  Scenario: The later reports of a load list errors
    When I keep sending POST /scans 5 times a second
    And the cluster runs for 3 seconds
    Then NODE_1 is running
