Feature: A client of commands

  Scenario: Reads, writes and swaps
    Given the application is "commands"
    And a cluster of 1 node
    And 2 clients keep reading and writing 1 key
    Then the history is linearizable
    And no acknowledged write is lost
