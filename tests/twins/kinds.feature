Feature: Twins of the phrases about kinds

  Background:
    Given the application is "puppet"
    And a cluster of 2 one and 1 other nodes
    And I send GET /set/height/9 to NODE_3
    And the one nodes agree on state/height within 30 seconds

  @false
  Scenario: A node of the kind changes
    When I send GET /set/height/4 to NODE_2
    Then the one nodes agree on state/height within 1 second

  @silent
  Scenario: A node of the kind hangs
    When NODE_2 hangs
    Then the one nodes agree on state/height within 2 seconds
