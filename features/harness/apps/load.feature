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

  Scenario: A last fault from Rust leaves red load red
    Given the harness finds the file "trellis.toml":
      """
      [run]
      apps = "apps"
      """
    And the harness finds the file "apps/worker.toml":
      """
      program = "sh"
      args = ["-c", "echo up; exec sleep 1000"]
      ready = ["log up"]
      failover_within = "3s"
      requests.work = "run test ! -e {{ node.data }}/broken"
      """
    When I run the harness on this feature:
      """
      Feature: Load
        Background:
          Given the application is "worker"
          And a cluster of 3 nodes
          And I keep sending work 2 times a second
          And I stop NODE_2
        Scenario: A node works again
          When I start NODE_2
          And a step in Rust kills all nodes
        Scenario: A node never works again
          When I run "touch {{ node.data }}/broken" on NODE_2
          And I start NODE_2
          And a step in Rust kills all nodes
      """
    Then the exit code is 1
    And it prints "did not succeed on NODE_2"
    And it prints "1 passed, 1 failed, 0 skipped"
