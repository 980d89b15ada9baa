Feature: etcd keeps acknowledged writes over mutual TLS

  Background:
    Given the application is "etcd-tls"

  Scenario: The leader is killed and comes back
    Given a cluster of 3 nodes
    And the nodes agree on a leader within 15 seconds
    And I write 10 keys
    When I kill the leader
    Then another leader is agreed on within 15 seconds
    And writes are accepted within 15 seconds
    When I start the former leader
    Then no acknowledged write is lost
