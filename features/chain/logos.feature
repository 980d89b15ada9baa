Feature: Logos nodes are started from a settings file or are already running

  An application file describes a real node: its program, its arguments, and templates of its files.
  "logos-rehearsal" is the application for real nodes, but with devchain as the program, which reads
  the same files and has the same HTTP interface. Running nodes need neither a program nor a file.

  Rule: A program and templates are enough for a cluster

    Background:
      Given the application is "logos-rehearsal"

    @smoke
    Scenario: Three nodes agree on one chain
      Given a cluster of 3 nodes
      Then all nodes have at least 5 blocks and converged to within 2 blocks in 40 seconds
      And node "NODE_1" has at least 2 peers within 10 seconds
      And I query cryptarchia info for all nodes

    Scenario: A scenario can change the values of templates
      Given the cluster uses cryptarchia security parameter 5
      And the chain starts 6 seconds from now
      And I have deployment config override "time.slot_duration" as "seconds(0.02)"
      And a cluster of 2 nodes
      Then the configured genesis time has not passed for 2 seconds
      And node "NODE_1" is exactly at height 0
      And all nodes agree on LIB in 60 seconds

    Scenario: Stopped and killed nodes catch up
      Given a cluster of 3 nodes
      And node "NODE_1" is at height 3 in 30 seconds
      When I stop NODE_2
      And I kill NODE_3
      And I record node "NODE_1" height as "away"
      And node "NODE_1" reaches 3 blocks beyond recorded height "away" in 30 seconds
      And I start NODE_2
      And I start NODE_3
      Then all nodes have at least 6 blocks and converged to within 2 blocks in 40 seconds

    Scenario: A late joiner downloads the chain from the other nodes
      Given I have a cluster with capacity of 3 nodes
      And we use IBD peers
      And all peers must be mode online after startup in 20 seconds
      When I start node "NODE_1"
      And I start peer node "NODE_2" connected to node "NODE_1"
      And node "NODE_1" is at height 8 in 40 seconds
      And I start peer node "NODE_3" connected to node "NODE_1" and node "NODE_2"
      Then all nodes converged to within 2 blocks in 30 seconds

    Scenario: An override leaves the keys in the configuration as they are
      Given node "NODE_2" has user config override "cryptarchia.service.bootstrap.prolonged_bootstrap_period" as "seconds(600)"
      And a cluster of 2 nodes
      Then node "NODE_2" is at height 3 in 40 seconds
      And node "NODE_2" is bootstrapping in 10 seconds

    Scenario: Wallets keep their keys on a public chain, which nodes download by peer id
      Given we use IBD peers
      And the genesis block has the following wallet resources:
        | account_index | token_count | token_amount |
        | 1             | 1           | 5000         |
      And a local public chain of 2 nodes with 3 blocks
      When I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | ALICE       |              |
      Then node "NODE_1" is online in 30 seconds
      And I wait for all nodes to be synced to the chain in 60 seconds
      And wallet "ALICE" has exactly 5000 LGO in 30 seconds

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
