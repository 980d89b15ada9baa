Feature: Keys

  Scenario: Deletes, plain text and swaps by commands
    Given the application is "keys"
    And a cluster of 1 node
    When I write "null" to key "word" on NODE_1
    Then key "word" reads "null" on NODE_1
    When I delete key "word" on NODE_1
    Then key "word" reads nothing on NODE_1
    Given 3 clients keep reading and writing 1 key
    When 100 more operations succeed within 5 minutes
    Then the history is linearizable
    And no acknowledged write is lost

  Scenario: Deletes and watches by a driver
    Given the application is "driver"
    And a cluster of 1 node
    Then NODE_1 has status/mode = serving within 2 minutes
    When I write "blue" to key "colour" on NODE_1
    Then key "colour" reads "blue" on NODE_1
    When I delete key "colour" on NODE_1
    Then key "colour" reads nothing on NODE_1
