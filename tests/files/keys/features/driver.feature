Feature: A driver

  Scenario: Both forms
    Given the application is "driver"
    And a cluster of 1 long node
    When I write "blue" to key "colour"
    Then key "colour" reads "blue" on NODE_1
    When I restart NODE_1 as "short"
    And I write "red" to key "colour"
    Then key "colour" reads "red" on NODE_1
