Feature: A port conflict is resolved with another port

  Ports are reserved until their node is removed. Another process can still take one of them on
  purpose; the harness then uses another port.

  @smoke
  Scenario: Another process takes a port between its reservation and the node's start
    Given the application is "openraft-kv-port-conflict"
    And a cluster of 3 nodes
    Then the nodes agree on a leader within 15 seconds
