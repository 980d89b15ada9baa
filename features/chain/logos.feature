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
      Then all nodes agree on LIB in 60 seconds

    Scenario: No block is made before the genesis time
      # The scenario ends before that time, however long the nodes take to start.
      Given the chain starts 3600 seconds from now
      And a cluster of 2 nodes
      Then the configured genesis time has not passed for 2 seconds
      And node "NODE_1" is exactly at height 0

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
