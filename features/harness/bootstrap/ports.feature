Feature: A run keeps to its range of ports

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
