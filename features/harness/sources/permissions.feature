Feature: A run never changes borrowed nodes without an opt-in

  Rule: A step that would change a borrowed node is rejected before the run

    Scenario Outline: <step>
      Given 1 foreign node
      When I run the harness on this feature:
        """
        Feature: Borrowed nodes
          Scenario: A borrowed node with managed ones
            Given external nodes:
              | node | url               |
              | LAB  | env(THEIRS_1_URL) |
            And a cluster of 1 node
            When <step>
        """
      Then the exit code is 2
      And it prints "refused to <what> LAB: it is borrowed"
      And it prints '<step>'
      And it prints "nothing was started"
      And its 0 processes have ended within 1 second
      And the foreign nodes were not affected

      Examples:
        | step                                                       | what         |
        | I start LAB                                                | start        |
        | I stop LAB                                                 | stop         |
        | I kill LAB                                                 | kill         |
        | I restart LAB                                              | restart      |
        | I pause LAB                                                | pause        |
        | I resume LAB                                               | resume       |
        | I restart LAB with user config override "log.level" as "1" | patch the configuration of |
        | I create a snapshot "s" of LAB                             | save the data of |
        | I restore LAB from snapshot "s" of LAB                     | restore the data of |

    Scenario: An opt-in for an external node has no effect, because no provider supports it
      Given 1 foreign node
      When I run the harness on this feature:
        """
        Feature: Borrowed nodes
          Scenario: No provider
            Given external nodes:
              | node | url               |
              | LAB  | env(THEIRS_1_URL) |
            And LAB may be paused and resumed although it is borrowed
            When the nodes are ready
            And I pause LAB
        """
      Then the exit code is 2
      And it prints "cannot pause LAB: it would need the capability"
      And the foreign nodes were not affected

  Rule: The end of a run does not affect foreign nodes

    Background:
      Given 3 foreign nodes

    Scenario: After a successful run
      When I run the harness on this feature:
        """
        Feature: With foreign nodes
          Scenario: Passes
            Given external nodes:
              | node | url               |
              | LAB  | env(THEIRS_1_URL) |
              | LAB2 | env(THEIRS_2_URL) |
              | LAB3 | env(THEIRS_3_URL) |
            And a cluster of 2 nodes
            Then NODE_1 is running
        """
      Then the exit code is 0
      And its 2 processes have ended within 5 seconds
      And no resources of that run are left
      And the foreign nodes were not affected

    Scenario: After a failed run
      When I run the harness on this feature:
        """
        Feature: With foreign nodes
          Scenario: Fails
            Given external nodes:
              | node | url               |
              | LAB  | env(THEIRS_1_URL) |
              | LAB2 | env(THEIRS_2_URL) |
              | LAB3 | env(THEIRS_3_URL) |
            And a cluster of 2 nodes
            When I kill NODE_2
            Then NODE_2 is running
        """
      Then the exit code is 1
      And its 2 processes have ended within 5 seconds
      And no resources of that run are left
      And the foreign nodes were not affected

    Scenario: After Ctrl-C
      When I start the harness on this feature:
        """
        Feature: With foreign nodes
          Scenario: Waits for an impossible state
            Given external nodes:
              | node | url               |
              | LAB  | env(THEIRS_1_URL) |
              | LAB2 | env(THEIRS_2_URL) |
              | LAB3 | env(THEIRS_3_URL) |
            And a cluster of 2 nodes
            Then 9 nodes have a vote within 60 seconds
        """
      Then it prints "9 voters" within 40 seconds
      When I interrupt the harness
      Then the harness ends within 15 seconds
      And the exit code is 130
      And its 2 processes have ended within 5 seconds
      And no resources of that run are left
      And the foreign nodes were not affected

    Scenario: After kill -9 and trellis clean
      When I start the harness on this feature:
        """
        Feature: With foreign nodes
          Scenario: Waits for an impossible state
            Given external nodes:
              | node | url               |
              | LAB  | env(THEIRS_1_URL) |
              | LAB2 | env(THEIRS_2_URL) |
              | LAB3 | env(THEIRS_3_URL) |
            And a cluster of 2 nodes
            Then 9 nodes have a vote within 60 seconds
        """
      Then it prints "9 voters" within 40 seconds
      When I kill the harness
      Then its 2 processes have ended within 10 seconds
      When I run trellis clean
      Then no resources of that run are left
      And the foreign nodes were not affected
