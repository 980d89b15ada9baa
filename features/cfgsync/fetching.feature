Feature: Nodes fetch their files with cfgsync-client

  The application names the address of cfgsync, so the cluster serves the files of its nodes
  instead of writing them. Each node runs `cfgsync-client`, which then starts the real program.

  Background:
    Given the application is "openraft-kv-fetching"

  @smoke
  Scenario: Three nodes form a cluster, and a fourth joins later
    Given a cluster of 3 nodes
    Then every node has logged "/node.yaml"
    And the nodes agree on a leader within 30 seconds
    When I start node "NODE_4"
    And I add NODE_4 to the voters
    Then 4 nodes have a vote within 30 seconds

  Scenario: A restarted node fetches its changed configuration
    Given a cluster of 1 node
    When I restart NODE_1 with user config override "name" as "renamed"
    Then NODE_1 has health/name = renamed

  Scenario: A node that is cut off from the others still gets its files
    Given a cluster of 3 nodes
    And the nodes agree on a leader within 30 seconds
    When I isolate NODE_1
    And I restart NODE_1
    And I heal the network
    Then the nodes agree on a leader within 30 seconds
