Feature: Random faults

  Scenario: Members and files
    Given the application is "openraft-kv"
    And damaged nodes may refuse to start
    And a cluster of 3 nodes
    And I keep writing
    When I inject random member changes and damaged files for 90 seconds
    Then no acknowledged write is lost
