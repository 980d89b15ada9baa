Feature: A node that crashes fails its scenario

  A scenario passes only if all its nodes worked as expected. A node that ended, panicked or could
  not write to its disk fails it, even if no step checks that node.

  Scenario: A node ends although no step refers to it
    When I run the harness on this feature:
      """
      Feature: Unnoticed
        Scenario: One of three is killed from outside
          Given a cluster of 3 nodes
          And the nodes agree on a leader within 15 seconds
          When NODE_2 is killed from outside
          Then writes are accepted within 15 seconds
      """
    Then the exit code is 1
    And it prints "ended by itself at"
    And it prints "killed by signal 9 (SIGKILL)"
    And it prints "log lines"
    And it prints "0 passed, 1 failed, 0 skipped"

  Scenario: A restart does not hide a crash
    When I run the harness on this feature:
      """
      Feature: Restart after a crash
        Scenario: The killed node is started again
          Given a cluster of 1 node
          When NODE_1 is killed from outside
          And NODE_1 ends by itself within 5 seconds
          And I start NODE_1
          Then NODE_1 is running
        Scenario: Once more than expected
          Given a cluster of 1 node
          When NODE_1 is killed from outside
          And NODE_1 ends by itself within 5 seconds
          And I start NODE_1
          When NODE_1 is killed from outside
          Then 0 nodes are running
      """
    Then the exit code is 1
    And it prints "1 passed, 1 failed, 0 skipped"
    And it prints "self.feature:8: Once more than expected"

  Scenario: A wait ends as soon as it cannot succeed
    When I run the harness on this feature:
      """
      Feature: Impossible waits
        Scenario: The node is dead
          Given a cluster of 3 nodes
          And the nodes agree on a leader within 15 seconds
          When NODE_2 is killed from outside
          Then NODE_2 has caught up within 10 minutes
        Scenario: All nodes are dead
          Given a cluster of 1 node
          When I kill NODE_1
          Then writes are accepted within 10 minutes
      """
    Then the exit code is 1
    And it prints "cannot wait any longer for NODE_2 to have the same keys as the leader: NODE_2 is exited (killed by signal 9 (SIGKILL))"
    And it prints "cannot wait any longer for a write to be acknowledged: no node is running"

  Scenario: A panic in a log fails the scenario and is shown first
    When I run the harness on this feature:
      """
      Feature: Panic
        Scenario: A task panics and the node keeps running
          Given NODE_1 has user config override "faults.panic_in_task" as "true"
          And a cluster of 1 node
          Then writes are accepted within 15 seconds
        Scenario: The feature allows it
          Given log lines with "faults.panic_in_task is set" are allowed
          And NODE_1 has user config override "faults.panic_in_task" as "true"
          And a cluster of 1 node
          Then writes are accepted within 15 seconds
      """
    Then the exit code is 1
    And it prints "NODE_1 logged an alarm"
    And it prints "faults.panic_in_task is set"
    And it prints "1 passed, 1 failed, 0 skipped"

  Scenario: A full disk is named
    Given the harness has a disk of 16 MiB
    When I run the harness on this feature:
      """
      Feature: No space
        Scenario: A node fills the disk
          Given NODE_1 has user config override "faults.fill_disk" as "true"
          And a cluster of 1 node
          Then 1 node is running
      """
    Then the exit code is 1
    And it prints "kind: environment"
    And it prints "is full; free space on it, or choose another folder with --out"
