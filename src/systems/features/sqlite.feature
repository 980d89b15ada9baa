Feature: SQLite keeps what it has committed

  Background:
    Given the application is "sqlite"

  Scenario: The power fails in the middle of a commit
    Given a cluster of 1 node
    And I write 5 keys
    And I keep writing
    When NODE_1 loses power after it next writes "keys.db"
    And I start NODE_1
    Then no acknowledged write is lost
