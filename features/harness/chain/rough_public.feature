Feature: Rough public peers hide no failure and no mistake

  Rule: Roughness is no reason to pass

    Scenario: A node of another network fails at once
      When I run the harness on this feature:
        """
        Feature: Rough
          Scenario: A chain of its own
            Given the application is "devchain"
            And a local public chain of 1 node with 5 blocks
            And the public peers are rough:
              | peer | habit             | value  |
              | all  | delay             | 300 ms |
              | all  | requests a second | 5      |
            And I have deployment config override "chain_id" as "another"
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 60 seconds
        """
      Then the exit code is 1
      And it prints "NODE_1 is on another network"
      And it prints "requests to rough peers: "
      And it does not print ": 0 to PUBLIC_1"

  Rule: The table is checked before the run

    Scenario: Each mistake is named with what is expected
      When I run the harness on this feature:
        """
        Feature: Rough
          Background:
            Given the application is "devchain"

          Scenario: No public chain
            Given the public peers are rough:
              | peer | habit | value  |
              | all  | delay | 300 ms |
            And a cluster of 1 node

          Scenario Outline: A wrong row
            Given a local public chain of 2 nodes with 3 blocks
            And the public peers are rough:
              | peer     | habit   | value   |
              | PUBLIC_1 | delay   | 300 ms  |
              | <peer>   | <habit> | <value> |
            And a cluster of 1 node

            Examples:
              | peer     | habit             | value         |
              | PUBLIC_3 | delay             | 1 s           |
              | all      | latency           | 1 s           |
              | all      | delay             | 1 s           |
              | all      | requests a second | 0             |
              | all      | outage            | 5 s every 2 s |
              | PUBLIC_2 | retry after       | 1 s           |
        """
      Then the exit code is 2
      And it prints "only the peers of a local public chain can be rough"
      And it prints 'unknown peer "PUBLIC_3"; expected all or one of: PUBLIC_1, PUBLIC_2'
      And it prints 'unknown habit "latency"; expected one of: delay, '
      And it prints 'PUBLIC_1 has the habit "delay" twice'
      And it prints 'has "0"; expected a number from 1'
      And it prints 'has "5 s every 2 s"; expected `always`'
      And it prints '"retry after" has no effect on PUBLIC_2'
