Feature: A search of crash points

  Scenario: Redis starts after each power loss, since its file is repaired first
    Given the application is "redis"
    And a cluster of 1 node
    And I keep writing
    And 5 more writes are acknowledged within 60 seconds
    When I inject random power losses for 3 seconds
    Then 5 more writes are acknowledged within 60 seconds
    And no acknowledged write is lost
