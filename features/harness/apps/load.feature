Feature: Load fails when its requests are slow or fail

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
          Then the slowest of 100 % of answers took less than 10 seconds
      """
    Then the exit code is 1
    And it prints "no node is running"
