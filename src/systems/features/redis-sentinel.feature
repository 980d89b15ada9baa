Feature: Sentinels replace a master

  Background:
    Given the application is "redis-sentinel"

  Scenario: The master is killed and comes back as a replica
    Given a cluster of 2 data and 3 sentinel nodes
    And every sentinel node has all of these within 30 seconds:
      | master/num-slaves >= 1          |
      | master/num-other-sentinels >= 2 |
    And I write 10 keys
    # Replication is asynchronous, so a failover loses the writes that no replica has yet.
    And every node has every acknowledged write within 15 seconds
    When I kill the leader
    Then another leader is agreed on within 60 seconds
    And writes are accepted within 15 seconds
    When I start the former leader
    Then the former leader has replication/master_link_status = up within 60 seconds
    And no acknowledged write is lost
