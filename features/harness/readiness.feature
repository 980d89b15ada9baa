Feature: A failed start is explained

  The error names the node, its last state and the end of its log. It comes at the deadline at the
  latest.

  Scenario: A node that never becomes ready
    When I run the harness on this feature:
      """
      Feature: Too slow
        Scenario: One node never gets ready
          Given NODE_2 has user config override "faults.never_ready" as "true"
          And nodes must be ready within 2 seconds
          And a cluster of 3 nodes
      """
    Then the exit code is 1
    And it prints "not ready within 2s (all nodes ready)"
    And it prints "NODE_2: not ready; last seen:"
    And it prints "log lines"
    And no resources of that run are left

  Scenario: A node that crashes at its start
    When I run the harness on this feature:
      """
      Feature: Broken
        Scenario: One node crashes
          Given NODE_3 has user config override "faults.crash_at_start" as "true"
          And nodes must be ready within 10 minutes
          And a cluster of 3 nodes
      """
    Then the exit code is 1
    And it prints "NODE_3 ended before it was ready: exit code"
    And it prints "log lines"
    And no resources of that run are left

  Scenario: A quorum is enough if the feature allows it
    Given NODE_3 has user config override "faults.never_ready" as "true"
    And at least 2 nodes must be ready
    And a cluster of 3 nodes
    Then NODE_1 is running
