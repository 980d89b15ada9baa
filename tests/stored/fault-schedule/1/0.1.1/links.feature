Feature: Random faults

  Scenario: Links
    Given the application is "openraft-kv"
    And a cluster of 3 nodes
    And I keep writing
    When I inject random delays and cuts for 90 seconds
    Then no acknowledged write is lost
