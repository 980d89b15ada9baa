Feature: Own phrases

  Scenario: A number is compared with a string
    Given the application is "server"
    And a cluster of 1 node
    When I send POST /orders to NODE_1
    Then the order has the code 007

  Scenario: Deep nesting
    Given the application is "nested"
    And a cluster of 1 node
    When I send POST /orders to NODE_1
    Then level 66 holds
