Feature: Tables that are written again with fewer keys

  Scenario: An older version reports less
    Given the application is "older"
    And a cluster of 2 nodes
    Then the nodes agree on a leader within 30 seconds
    And NODE_2 has caught up within 30 seconds

  Scenario: Two versions run together
    Given the application is "mixed"
    And a cluster of 1 new and 1 old nodes
    Then the nodes agree on a leader within 30 seconds
    And NODE_2 has caught up within 30 seconds

  Scenario: Nodes do not name their network
    Given the application is "unnamed-network"
    And a cluster of 2 nodes
    Then NODE_1 is running

  Scenario: A mode has no leader
    Given the application is "leaderless"
    And a cluster of 2 nodes
    Then every node has status/applied = 4 within 30 seconds
