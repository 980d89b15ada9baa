Feature: Seeds

  Scenario: Writes survive kills
    Given the application is "store"
    And a cluster of 3 nodes
    When I write 2 keys
    And I inject random kills for 2 seconds
    Then no acknowledged write is lost
