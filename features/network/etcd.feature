Feature: etcd survives partitions

  Background:
    Given the application is "etcd"
    And a cluster of 3 nodes
    And the nodes agree on a leader within 15 seconds

  Scenario: An isolated leader is replaced
    When I isolate the leader
    Then another leader is agreed on within 15 seconds
    When I heal the network
    Then the nodes agree on a leader within 30 seconds

  Scenario: The majority goes on without the side of the leader
    When I partition the network into:
      | the leader      |
      | the other nodes |
    Then another leader is agreed on within 15 seconds
    When I write 5 keys
    And I heal the network
    Then every node has every acknowledged write within 30 seconds
