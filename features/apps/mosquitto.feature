Feature: Brokers share their messages

  Mosquitto supports only MQTT. A broker is ready when its port is open; all other checks use its command line clients.

  Background:
    Given the application is "mosquitto"
    And a cluster of 3 nodes

  Scenario: A message reaches every broker, also one that was down
    When I run "mosquitto_pub -p {{ node.client.port }} -t orders -m one -r" on NODE_2
    Then "mosquitto_sub -p {{ node.client.port }} -t orders -C 1 -W 1" succeeds on every node within 20 seconds
    When I stop NODE_3
    And I run "mosquitto_pub -p {{ node.client.port }} -t invoices -m two -r" on NODE_1
    And I start NODE_3
    Then "mosquitto_sub -p {{ node.client.port }} -t invoices -C 1 -W 1" succeeds on every node within 20 seconds

  Scenario: A message is delivered after the central broker and another one were killed
    When I kill NODE_1
    And I kill NODE_2
    And I run "mosquitto_pub -p {{ node.client.port }} -t orders -m one -r -q 1" on NODE_3
    And I start the stopped nodes
    Then "mosquitto_sub -p {{ node.client.port }} -t orders -C 1 -W 1" succeeds on every node within 20 seconds

  Scenario: Retained messages survive a rolling restart
    When I run "mosquitto_pub -p {{ node.client.port }} -t orders -m one -r" on NODE_1
    And I restart all nodes one after the other
    And I run "mosquitto_sub -p {{ node.client.port }} -t orders -C 1 -W 5" on NODE_1
    Then the answer is:
      """
      "one"
      """
    And NODE_1 has logged "running"
