@prometheus
Feature: Twins of the phrases about PromQL queries

  Background:
    Given the application is "puppet"
    And a cluster of 1 node
    And the query "height{cluster='$cluster'}" stays below 6

  # fails with: its highest value was 7
  @false
  Scenario Outline: The value reaches the threshold
    When I send GET /set/height/7 to NODE_1
    Then the query "height{cluster='$cluster'}" <claim>

    Examples:
      | claim                              |
      | stays below 6                      |
      | stays below 6 for 99 % of the time |

  # fails with: NODE_1 was not scraped
  @silent
  Scenario Outline: The node hangs just before the query
    When NODE_1 hangs
    Then the query "height{cluster='$cluster'}" <claim>

    Examples:
      | claim                              |
      | stays below 6                      |
      | stays below 6 for 99 % of the time |
