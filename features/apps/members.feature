Feature: The members of etcd change while it serves clients

  Background:
    Given the application is "etcd"

  Scenario: A new node replaces the leader
    Given a cluster of 3 nodes
    And 6 clients keep reading and writing 2 keys
    When I start NODE_4
    And I add NODE_4 to the voters
    And I remove the leader from the voters
    And I inject defragmentation on NODE_4
    Then 3 nodes have a vote within 30 seconds
    And the history is linearizable
