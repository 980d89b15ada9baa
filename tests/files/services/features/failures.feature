Feature: Failures that the application file defines

  Background:
    Given the application is "shop"
    And a cluster of 1 node

  Scenario: A declared error
    When I send GET /declined to NODE_1
    Then NODE_1 is running

  Scenario: A check after a recovery
    When these lines are appended:
      | file name | number |
      | problems  | 1      |
    And I restart NODE_1
    Then NODE_1 is running
