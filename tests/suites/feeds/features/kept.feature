Feature: A cluster that stays up

  Scenario: An order is placed
    Given the application is "feed"
    And a cluster of 1 node
    When I send POST /orders to NODE_1
    Then NODE_1 answers GET /health with 200 within 30 seconds
