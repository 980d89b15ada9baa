Feature: A run attaches to a cluster of trellis up

  `trellis up` keeps a cluster running until `trellis down`. Features attach to it by name, borrow
  its nodes, and do not change it.

  Scenario: A feature queries and writes, and the cluster keeps running
    Given trellis up keeps the cluster "lab" of 3 nodes
    When I run the harness on this feature:
      """
      Feature: Attached
        Scenario: A cluster by its name
          Given the attached cluster "up:lab"
          When the nodes are ready
          Then NODE_2 is borrowed
          And the nodes agree on a leader within 15 seconds
          When I write 10 keys
          Then no acknowledged write is lost
      """
    Then the exit code is 0
    And trellis status of "lab" shows "lab is up"
    When trellis down ends the cluster "lab"
    Then no resources of that run are left

  Scenario: The supervisor restarts a node after an opt-in
    Given trellis up keeps the cluster "lab" of 3 nodes
    When I run the harness on this feature:
      """
      Feature: Attached
        Scenario: One node may be restarted
          Given the attached cluster "up:lab"
          And NODE_2 may be stopped and started although it is borrowed
          When the nodes are ready
          And I restart NODE_2
          Then NODE_2 is running
          And the journal says "opted in by the feature"
      """
    Then the exit code is 0

  Scenario: An opt-in does not apply to other nodes
    Given trellis up keeps the cluster "lab" of 3 nodes
    When I run the harness on this feature:
      """
      Feature: Attached
        Scenario: One node may be restarted, and another is
          Given the attached cluster "up:lab"
          And NODE_2 may be stopped and started although it is borrowed
          When the nodes are ready
          And I restart NODE_1
      """
    Then the exit code is 2
    And it prints "refused to restart NODE_1: it is borrowed"

  Scenario: A cluster that is not running is unknown
    When I run the harness on this feature:
      """
      Feature: Attached
        Scenario: A misspelt name
          Given the attached cluster "up:nowhere"
          When the nodes are ready
      """
    Then the exit code is 1
    And it prints "trellis up SPEC"
