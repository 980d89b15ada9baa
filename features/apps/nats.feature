Feature: JetStream keeps messages while servers fail and restart

  The HTTP interface of NATS is only for monitoring, so messages go through the script fixtures/apps/nats.py.

  Background:
    Given the application is "nats"
    And a cluster of 3 nodes
    And "./nats.py {{ node.client.address }} create ORDERS 3" succeeds on NODE_1 within 20 seconds
    And "./nats.py {{ node.client.address }} publish ORDERS.new one" succeeds on NODE_1 within 20 seconds
    And every node has jsz/messages >= 1 within 20 seconds

  Scenario: The leader is killed, and another one takes over
    When I kill the leader
    Then exactly 2 nodes have jsz/meta_cluster/leader within 20 seconds
    And "./nats.py {{ node.client.address }} publish ORDERS.new two" succeeds on every node within 20 seconds
    And every node has jsz/messages >= 2 within 20 seconds

  Scenario: Without a majority there is no leader
    When I stop a majority of the nodes
    Then exactly 0 nodes have jsz/meta_cluster/leader within 30 seconds
    When I start the stopped nodes
    Then the nodes agree on jsz/meta_cluster/leader within 20 seconds
    And "./nats.py {{ node.client.address }} publish ORDERS.new two" succeeds on every node within 20 seconds

  Scenario: All servers are restarted one after the other
    When I restart all nodes one after the other
    Then every node has jsz/messages >= 1 within 20 seconds
    And "./nats.py {{ node.client.address }} publish ORDERS.new two" succeeds on every node within 20 seconds
