Feature: Requests

  Background:
    Given the application is "shop"
    And a cluster of 1 node

  Scenario: Parts of a response
    Given requests keep cookies
    Then NODE_1 answers table with `.items | length` = 2 within 60 seconds
    And the answer has status = 200
    And the answer has headers/etag = first
    And the answer has cookies/theme = dark
    And the answer has `.items[0] | tohex` = "746561"
    And the answer has `.items[0] | sha256 | length` = 64
    When I record /count of the answer as "count"
    And I send reorder to NODE_1
    Then the answer has /count = 3

  Scenario: Bodies
    When I begin sending import to NODE_1
    Then the answer arrives within 60 seconds
    And the answer includes:
      """
      {"count": 12}
      """
    When I send POST /append/form.txt to NODE_1:
      | field | value |
      | name  | alice |
    Then NODE_1 logs "name=alice" within 60 seconds
