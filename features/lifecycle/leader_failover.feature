Feature: A cluster survives the loss of its leader

  After the leader is killed or paused, the other nodes must detect it, agree on a new leader, and
  keep every acknowledged write.

  Background:
    Given a cluster of 3 nodes
    And the nodes agree on a leader within 15 seconds

  @smoke
  Scenario: The leader is killed while writes continue
    Given I keep writing
    And 20 more writes are acknowledged within 15 seconds
    When I kill the leader
    Then another leader is agreed on within 10 seconds
    And 20 more writes are acknowledged within 15 seconds
    And no acknowledged write is lost

  Scenario: The former leader becomes a follower
    Given I write 20 keys
    When I kill the leader
    Then another leader is agreed on within 10 seconds
    When I write 20 keys
    And I start the former leader
    Then the nodes agree on a leader within 15 seconds
    And no acknowledged write is lost

  Scenario: A paused leader is replaced and steps down when it is resumed
    Given I write 20 keys
    When I pause the leader
    Then the former leader is paused
    And another leader is agreed on within 10 seconds
    When I write 20 keys
    And I resume the former leader
    Then the nodes agree on a leader within 15 seconds
    And no acknowledged write is lost
