Feature: Nothing happens after a fault

  Background:
    Given the application is "server"
    And a cluster of 2 nodes

  Scenario: The warnings end with the fault
    When I stop NODE_2
    And I send POST /replicate to NODE_1, expecting 503
    And I start NODE_2
    Then for 1 second, no node logs "replica is unreachable"

  Scenario: A request after a restart causes no shutdown
    When I restart NODE_1
    And I send GET /stock to NODE_1
    Then for 1 second, no node logs "closing the shop"

  Scenario: A stop repeats no sale
    When I send POST /sales to NODE_1
    And I stop NODE_2
    Then stock/sold rises by 1 on exactly 0 nodes within 5 seconds
