Feature: Kinds, initialisation and upgrades on every backend

  Background:
    Given the application is "site"
    And a cluster of 2 origin and 1 mirror nodes

  Scenario: Each node is initialised once, and all nodes know the outputs
    Then every origin node has name matching "^origin NODE_[12]$"
    And the nodes agree on ids within 30 seconds
    When I send GET /id to NODE_1
    And I record / of the answer as "id"
    Then the mirror node has ids containing {{ id }}
    When I send GET /copy to the mirror node
    Then the answer is "{{ id }}"
    When I restart NODE_1
    Then every origin node has runs = once

  Scenario: An upgrade changes the command, and keeps the data
    When I restart NODE_1 as "next"
    Then NODE_1 has name = "upgraded NODE_1"
    And exactly 1 origin node has name
    When I restart all next nodes one after the other as "origin"
    Then NODE_1 has name = "origin NODE_1"
    And NODE_1 has runs = once
