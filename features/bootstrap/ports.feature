Feature: A port conflict is resolved with another port

  Ports are reserved until their node is removed. Another process can still take one of them on
  purpose; the harness then uses another port.

  @smoke
  Scenario: Another process takes a port between its reservation and the node's start
    Given the application is "openraft-kv-port-conflict"
    And a cluster of 3 nodes
    Then the nodes agree on a leader within 15 seconds

  Scenario: A port of the given range is already in use
    Given the harness gets a range of ports whose first port is taken
    When I run the harness on this feature:
      """
      Feature: In a range of ports
        Scenario: Three nodes get free ports
          Given a cluster of 3 nodes
          Then every node answers within 10 seconds
      """
    Then the exit code is 0
