Feature: Redis Cluster moves its slots to a replica

  Redis has no HTTP interface, so commands read the state of its nodes.
  "orders" belongs to the slots of NODE_1, whose replica is NODE_4.

  Background:
    Given the application is "redis"
    And a cluster of 6 nodes
    And every node has cluster/cluster_state = ok within 20 seconds
    And exactly 3 nodes have replication/master_link_status = up within 20 seconds

  Scenario: A primary is killed, and nothing is lost
    When I run "redis-cli -p {{ node.client.port }} set orders 7" on NODE_1
    Then exactly 2 nodes have keys = 1 within 20 seconds
    When I kill NODE_1
    Then NODE_4 has replication/role = master within 20 seconds
    When I run "redis-cli -p {{ node.client.port }} get orders" on NODE_4
    Then the answer is:
      """
      7
      """
    When I start NODE_1
    Then NODE_1 has replication/master_link_status = up within 20 seconds

  Scenario: Without a majority of primaries there is no cluster
    When I stop a majority of the nodes
    Then every node has cluster/cluster_state = fail within 20 seconds
    When I start the stopped nodes
    Then every node has cluster/cluster_state = ok within 30 seconds

  Scenario: Writes continue while all primaries are restarted one after the other
    When I restart NODE_1
    Then "redis-cli -c -e -p {{ node.client.port }} incr orders" succeeds on NODE_2 within 20 seconds
    When I restart NODE_2
    Then "redis-cli -c -e -p {{ node.client.port }} incr orders" succeeds on NODE_3 within 20 seconds
    When I restart NODE_3
    Then every node has cluster/cluster_state = ok within 20 seconds
    And exactly 2 nodes have keys = 1 within 20 seconds
