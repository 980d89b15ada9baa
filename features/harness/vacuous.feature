Feature: A step fails if it cannot show its claim

  Scenario: Claims about all running nodes need a running node
    When I run the harness on this feature:
      """
      Feature: No running node
        Background:
          Given a cluster of 1 node
          When I stop all nodes
        Scenario: Answers
          Then every node answers within 5 seconds
        Scenario: Refusals
          Then writes are refused within 5 seconds
      """
    Then it prints "0 passed, 2 failed"
    And it prints "no node is running"

  Scenario: Claims about logs need a managed node
    Given 1 foreign node
    When I run the harness on this feature:
      """
      Feature: No logs
        Scenario: Only an external node
          Given external nodes:
            | node  | url               |
            | ALPHA | env(THEIRS_1_URL) |
          When the nodes are ready
          Then no node has logged "INFO"
      """
    Then the exit code is 1
    And it prints "logs are only available for managed nodes"

  Scenario: A log line with escaped quotes is found
    Given the harness finds the file "trellis.toml":
      """
      [run]
      apps = "apps"
      """
    And the harness finds the file "apps/logger.toml":
      """
      program = "sh"
      args = ["-c", "echo 'state=\"lost\" is up'; exec sleep 1000"]
      ready = ["log is up"]
      """
    When I run the harness on this feature:
      """
      Feature: Quotes
        Scenario: The line was logged
          Given the application is "logger"
          And a cluster of 1 node
          Then no node has logged "state=\"lost\""
      """
    Then the exit code is 1
    And it prints "NODE_1 logged"

  Scenario: A start in the background does not ignore its snapshot
    When I run the harness on this feature:
      """
      Feature: Snapshot
        Scenario: In the background
          Given the application is "devchain"
          And a cluster of 1 node
          When I create a snapshot "early" of NODE_1
          And I will initialize started nodes from snapshot "early" source NODE_1
          And I immediate start NODE_2
          Then I wait for all nodes to be responsive in 20 seconds
      """
    Then the exit code is 1
    And it prints "cannot start NODE_2 from a snapshot in the background"

  Scenario: A start in the background must succeed, even if no step waits for it
    When I run the harness on this feature:
      """
      Feature: Background
        Scenario: The second node never answers
          Given the application is "devchain"
          And nodes must be ready within 5 seconds
          And node "NODE_2" has user config override "http_listen" as "127.0.0.1:0"
          And a cluster of 1 node
          When I immediate start NODE_2
      """
    Then the exit code is 1
    And it prints "NODE_2 did not come up"
    # A start that the end of the scenario cancels does not come up either, but misses no deadline.
    And it prints "not ready within 5s"
