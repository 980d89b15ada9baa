Feature: Responses that are late, or not in UTF-8

  Background:
    Given the application is "feed"
    And a cluster of 1 node

  Scenario: A stream has not begun
    When I begin sending GET /events to NODE_1
    Then no answer arrives for 3 seconds

  Scenario: The menu lacks a word
    When I send GET /menu to NODE_1
    Then the answer does not contain "café"
