Feature: NATS keeps acknowledged writes during an upgrade

  Background:
    Given the application is "nats-upgrade"

  Scenario: All nodes are upgraded under writes, and then the leader is killed
    Given a cluster of 3 old nodes
    And I record varz/version of NODE_1 as "old_version"
    And I keep writing
    And 10 more writes are acknowledged within 30 seconds
    When I restart all nodes one after the other as "new"
    Then every node has varz/version != {{ old_version }}
    And 10 more writes are acknowledged within 30 seconds
    When I kill the leader
    Then 10 more writes are acknowledged within 60 seconds
    When I start the former leader
    And I stop writing
    Then no acknowledged write is lost
