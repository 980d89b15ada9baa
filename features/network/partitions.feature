Feature: Raft survives partitions

  Every backend runs this feature.

  Background:
    Given a cluster of 3 nodes
    And the nodes agree on a leader within 30 seconds

  @smoke
  Scenario: An isolated leader is replaced, and catches up afterwards
    When I isolate the leader
    Then another leader is agreed on within 30 seconds
    When I write 5 keys
    Then the isolated node is running
    When I heal the network
    Then the nodes agree on a leader within 30 seconds
    And the isolated node has caught up within 30 seconds
    And no acknowledged write is lost

  Scenario: A node stays isolated when it is paused and restarted
    When I isolate a follower
    And I write "yes" to key "during"
    And I pause the isolated node
    And I resume the isolated node
    And I restart the isolated node
    And I kill the isolated node
    And I start the isolated node
    And the cluster runs for 1 second
    And I send GET /kv/during?local=true to the isolated node
    Then the answer is:
      """
      null
      """
    When I heal the network
    Then every node has every acknowledged write within 30 seconds

  Scenario: No group without a quorum accepts writes
    When I partition the network into:
      | NODE_1 |
      | NODE_2 |
      | NODE_3 |
    Then writes are refused within 30 seconds
    When I heal the network
    Then writes are accepted within 30 seconds

  Scenario: Writes pass slow, lossy and narrow links
    When the links of NODE_1 have 5 ms delay with 2 ms jitter
    And the links of NODE_2 lose 5 % of packets
    And the links of NODE_3 carry at most 500 kbit/s
    And I write 50 keys
    Then every node has every acknowledged write within 60 seconds
