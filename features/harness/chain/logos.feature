Feature: Logos nodes that already run need neither a program nor a file

  Rule: Running nodes need no program

    Background:
      Given the application is "logos-rehearsal"
      And 3 foreign nodes

    @smoke
    Scenario: External nodes can be queried
      When I run the harness on this feature:
        """
        Feature: Foreign nodes
          Scenario: External nodes
            Given the application is "logos"
            And external nodes:
              | node  | url               |
              | LAB_1 | env(THEIRS_1_URL) |
              | LAB_2 | env(THEIRS_2_URL) |
              | LAB_3 | env(THEIRS_3_URL) |
            When the nodes are ready
            Then LAB_1 is borrowed
            And all nodes have at least 3 blocks and converged to within 2 blocks in 40 seconds
            And node "LAB_2" has at least 2 peers within 10 seconds
            And I query cryptarchia info for all nodes
            When I record node "LAB_1" height as "now"
            Then node "LAB_1" reaches 3 blocks beyond recorded height "now" in 30 seconds
        """
      Then the exit code is 0
      And the foreign nodes were not affected
      And no resources of that run are left

    Scenario: A listing contains the nodes
      Given the harness finds the file "lab.yaml":
        """
        nodes:
        - { name: LAB_1, url: "env(THEIRS_1_URL)" }
        - { name: LAB_2, url: "env(THEIRS_2_URL)" }
        """
      And the harness finds the file "trellis.toml":
        """
        [clusters.lab]
        provider = "static"
        cluster = "lab.yaml"
        """
      When I run the harness on this feature:
        """
        Feature: Foreign nodes
          Scenario: Attached
            Given the application is "logos"
            And the attached cluster "lab"
            When the nodes are ready
            Then all nodes have at least 3 blocks and converged to within 2 blocks in 40 seconds
        """
      Then the exit code is 0
      And the foreign nodes were not affected

    Scenario: Running nodes are compared with the chain of public peers
      When I run the harness on this feature:
        """
        Feature: Foreign nodes
          Scenario: Synced
            Given the application is "logos"
            And external nodes:
              | node  | url               |
              | LAB_1 | env(THEIRS_1_URL) |
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            When the nodes are ready
            Then I wait for all nodes to be synced to the chain in 30 seconds
        """
      Then the exit code is 0

    Scenario: A managed node on another chain is rejected
      When I run the harness on this feature:
        """
        Feature: Foreign nodes
          Scenario: Another genesis
            Given the application is "logos-rehearsal"
            And external nodes:
              | node  | url               |
              | LAB_1 | env(THEIRS_1_URL) |
            And a cluster of 1 node
        """
      Then the exit code is 1
      And it prints "genesis is"
