Feature: Foreign etcd nodes cannot be changed

  Background:
    Given the application is "etcd"

  Rule: Foreign etcd nodes can only be queried and written to

    Scenario: A restart is rejected before anything is started
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Borrowed nodes
          Scenario: A borrowed node
            Given the application is "etcd"
            And external nodes:
              | node   | url               |
              | ETCD_1 | env(THEIRS_1_URL) |
              | ETCD_2 | env(THEIRS_2_URL) |
              | ETCD_3 | env(THEIRS_3_URL) |
            And the nodes are ready
            When I restart ETCD_2
        """
      Then the exit code is 2
      And it prints "refused to restart ETCD_2: it is borrowed"
      And it prints "nothing was started"
      And the foreign nodes were not affected
