@smoke
Feature: The nodes of a cluster get their files through cfgsync

  Every node of a cluster registers its address, and gets files that are made from all
  registrations. So founding nodes know each other, and a node that joins later knows all
  others.

  Scenario: A late node finds the others
    Given a cluster of 3 nodes
    And the nodes agree on a leader within 15 seconds
    When I start node "NODE_4"
    And I add NODE_4 to the voters
    Then 4 nodes have a vote within 15 seconds

  Scenario: A changed configuration is a new registration
    Given a cluster of 1 node
    And the nodes agree on a leader within 15 seconds
    When I restart NODE_1 with user config override "heartbeat_ms" as "80"
    And I restart NODE_1 with user config override "election_timeout_min_ms" as "400"
    Then the nodes agree on a leader within 15 seconds
