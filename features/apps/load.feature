Feature: Requests at a constant rate

  Scenario: Most requests are answered while a node restarts
    Given the application is "etcd"
    And a cluster of 3 nodes
    When I keep sending GET /health 20 times a second
    And I restart NODE_2
    And the cluster runs for 2 seconds
    Then the slowest of 50 % of answers took less than 5 seconds

  Scenario: Requests that fail count as too slow
    Given the harness needs the program "etcd" from the package "etcd-server"
    When I run the harness on this feature:
      """
      Feature: Load
        Scenario: No node is running
          Given the application is "etcd"
          And a cluster of 1 node
          When I keep sending GET /health 20 times a second
          And I stop NODE_1
          And the cluster runs for 1 second
          Then the slowest of 100 % of answers took less than 1 minute
      """
    Then the exit code is 1
    And it prints "no node is running"
