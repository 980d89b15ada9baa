Feature: PostgreSQL keeps acknowledged writes

  Background:
    Given the application is "postgres"

  Scenario: The primary is killed and a replica is promoted
    Given a cluster of 1 primary and 2 standby nodes
    And the leader has status/replicas = 2 within 15 seconds
    And I write 10 keys
    And the standby nodes agree on status/received within 15 seconds
    When I kill the leader
    And I send promote to a replica node
    Then another leader is agreed on within 15 seconds
    And the leader has status/replicas = 1 within 15 seconds
    And writes are accepted within 15 seconds
    And no acknowledged write is lost

  Scenario: Transactions are serializable
    Given a cluster of 1 primary node
    And 6 clients keep running transactions on 4 keys
    When the clients work for 5 seconds
    Then the transactions are serializable
    And no acknowledged write is lost
