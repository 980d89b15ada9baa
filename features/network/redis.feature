Feature: Redis Cluster fails over across a partition

  "orders" belongs to the slots of NODE_1, whose replica is NODE_4. Clients follow redirects,
  because the address of a node is the same for its peers and for the harness.

  Scenario: A client is redirected to the promoted replica
    Given the application is "redis"
    And a cluster of 6 nodes
    And every node has cluster/cluster_state = ok within 20 seconds
    And exactly 3 nodes have replication/master_link_status = up within 20 seconds
    When I run "redis-cli -c -e -h {{ node.client.host }} -p {{ node.client.port }} set orders 7" on NODE_2
    Then exactly 2 nodes have keys = 1 within 20 seconds
    When I isolate NODE_1
    Then NODE_1 has cluster/cluster_state = fail within 20 seconds
    And NODE_4 has replication/role = master within 20 seconds
    And "timeout 2 redis-cli -c -e -h {{ node.client.host }} -p {{ node.client.port }} set orders 8" succeeds on NODE_2 within 20 seconds
    When I heal the network
    Then NODE_1 has replication/master_link_status = up within 30 seconds
    And every node has cluster/cluster_state = ok within 20 seconds
    When I run "redis-cli -c -h {{ node.client.host }} -p {{ node.client.port }} get orders" on NODE_1
    Then the answer is:
      """
      8
      """
