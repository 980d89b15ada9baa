Feature: An application file with every key

  Scenario: Watches, requests, values and roles
    Given the application is "store"
    And I have user config override "heartbeat_ms" as "100"
    And a cluster of 2 nodes
    Then exactly 1 node has state/role = leader within 60 seconds
    And NODE_2 has short/id = 2 within 60 seconds
    When I send write to the leader
    Then every node has state/keys = 1 within 60 seconds
    When I send label to NODE_1
    Then the answer has /label = plain
    When I send label to NODE_2
    Then the answer has /label = special
