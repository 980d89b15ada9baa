Feature: A cluster with too few ready nodes fails

  Rule: All nodes must be ready unless the scenario allows fewer

    Background:
      Given 3 foreign nodes
      And THEIRS_3 is killed from outside

    Scenario: A dead foreign node fails a cluster that requires all nodes
      When I run the harness on this feature:
        """
        Feature: All
          Scenario: One is dead
            Given external nodes:
              | node  | url               |
              | ALPHA | env(THEIRS_1_URL) |
              | BETA  | env(THEIRS_2_URL) |
              | GAMMA | env(THEIRS_3_URL) |
            And nodes must be ready within 2 seconds
            When the nodes are ready
        """
      Then the exit code is 1
      And it prints "GAMMA: not ready"

  Rule: Foreign nodes do not replace managed ones

    Scenario: A managed node that ends always fails the cluster
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Quorum
          Scenario: The managed node exits
            Given external nodes:
              | node  | url               |
              | ALPHA | env(THEIRS_1_URL) |
              | BETA  | env(THEIRS_2_URL) |
              | GAMMA | env(THEIRS_3_URL) |
            And at least 2 nodes must be ready
            And NODE_1 has user config override "data_dir" as "/proc/nowhere"
            And a cluster of 1 node
        """
      Then the exit code is 1
      And it prints "NODE_1 ended before it was ready"
      And the foreign nodes were not affected
