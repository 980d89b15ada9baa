Feature: etcd over gRPC

  Scenario Outline: <kind> reads
    Given a cluster of 3 <kind> nodes
    And 6 clients keep reading and writing 2 keys
    And clients give up after 500 ms
    When I isolate a follower
    And the clients work for 3 seconds
    And I heal the network
    And I kill the leader
    And another leader is agreed on within 30 seconds
    And the clients work for 2 seconds
    And I start the former leader
    Then <claim>
    And no acknowledged write is lost

    Examples:
      | kind    | claim                          |
      | default | the history is linearizable    |
      | stale   | the history shows a stale read |

  Scenario: A watch misses no write while the leader is killed
    Given a cluster of 3 default nodes
    And I stop NODE_1
    And the nodes agree on a leader within 30 seconds
    And I start NODE_1
    And NODE_1 answers changes with /0/created = true within 10 seconds
    And I keep sending count 20 times a second to NODE_1
    When I kill the leader
    And another leader is agreed on within 30 seconds
    And the cluster runs for 10 seconds
    And I stop sending
    And I record /answers of the answer as "written"
    Then NODE_1 answers changes with `{{ written }} - map(.events[].kv.modRevision)` = [] within 10 seconds
