Feature: Nodes are synced to a public chain if a majority of peers confirms it

  The target is the highest block that a majority of all listed peers has. The "public" nodes here
  run outside of the harness. Each problem has its own message, which shows where to look: at the
  nodes, the peers, or the list.

  Background:
    Given the application is "devchain"

  Rule: Nodes that follow the majority are synced

    @smoke
    Scenario: Nodes join the network and are synced
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: Two nodes join
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
              | env(THEIRS_2_PEER) |
            And a cluster of 2 nodes
            Then I wait for all nodes to be synced to the chain in 30 seconds
            When I record node "NODE_1" height as "synced"
            Then node "NODE_1" reaches 5 blocks beyond recorded height "synced" in 30 seconds
            And I wait for all nodes to be synced to the chain
        """
      Then the exit code is 0
      And the foreign nodes were not affected
      And no resources of that run are left

    Scenario: One of three peers reports another network and is ignored
      Given 2 foreign nodes
      And 1 foreign node
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: One peer is on another network
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 30 seconds
            When I kill node "NODE_1"
            And I start node "NODE_1"
            Then I wait for all nodes to be synced to the chain in 30 seconds
        """
      Then the exit code is 0

    Scenario: One of three peers reports a false height and is ignored
      Given 3 foreign nodes
      And THEIRS_3 reports 1000000 blocks too many
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: One false height
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 30 seconds
        """
      Then the exit code is 0

    Scenario: The progress of a slow download is shown while the target moves
      Given 3 foreign nodes
      And the foreign nodes serve blocks slowly
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: Slow
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And node "NODE_1" has user config override "leads" as "false"
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 60 seconds
        """
      Then the exit code is 0
      And it prints " to go at "
      And it prints ", done in "

    Scenario: A node ahead of peers without new blocks is synced
      Given 3 foreign nodes
      And the foreign nodes make no more blocks
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: Ahead
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 30 seconds
            When I record node "NODE_1" height as "alone"
            Then node "NODE_1" reaches 3 blocks beyond recorded height "alone" in 30 seconds
            And I wait for all nodes to be synced to the chain in 30 seconds
        """
      Then the exit code is 0

  Rule: Without a majority there is no target

    Scenario: Too few peers are reachable
      Given 3 foreign nodes
      And THEIRS_2 is killed from outside
      And THEIRS_3 is killed from outside
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: One of three
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 5 seconds
        """
      Then the exit code is 1
      And it prints "waited 5s for all nodes to be synced to the public chain"
      And it prints "only 1 peers give valid answers, 2 are needed"
      And it prints "PUBLIC_3 is unreachable"

    Scenario: Two peers are on two networks, and the third is unreachable
      Given 2 foreign nodes
      And 1 foreign node
      And THEIRS_2 is killed from outside
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: One peer is down and one differs
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 5 seconds
        """
      Then the exit code is 1
      And it prints "the peers are split: 1 at "
      And it prints "with no common block found"
      And it does not print "all nodes follow the chain"

    Scenario: The peers are split between two chains
      Given 4 foreign nodes
      And the foreign nodes are split in two
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: Two and two
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
              | env(THEIRS_4_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And node "NODE_1" has user config override "leads" as "false"
            And a cluster of 1 node
            And node "NODE_1" is at height 16 in 60 seconds
            Then I wait for all nodes to be synced to the chain in 5 seconds
        """
      Then the exit code is 1
      And it prints "the peers are split: 2 at "

    Scenario: The peers have no new blocks, and the node is behind them
      Given 3 foreign nodes
      And the foreign nodes make no more blocks
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: The peers stall
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And public peers stall without a new block for 2 seconds
            And we join an external network
            And node "NODE_1" has user config override "leads" as "false"
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 6 seconds
        """
      Then the exit code is 1
      And it prints "the peers stall at "

    Scenario: Two of three peers report false heights
      Given 3 foreign nodes
      # A false height shows only if peers report the same tip, so the chain must stand still.
      And the foreign nodes make no more blocks
      And THEIRS_2 reports 1000000 blocks too many
      And THEIRS_3 reports 2000000 blocks too many
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: Two false heights
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And I have initial peers:
              | initial_peer       |
              | env(THEIRS_1_PEER) |
            And a cluster of 1 node
            # The peers may have stopped on branches of equal length. These blocks decide between them.
            And node "NODE_1" is online in 30 seconds
            And I record node "NODE_1" height as "joined"
            And node "NODE_1" reaches 2 blocks beyond recorded height "joined" in 30 seconds
            And I restart NODE_1 with user config override "leads" as "false"
            Then I wait for all nodes to be synced to the chain in 5 seconds
        """
      Then the exit code is 1
      And it prints "PUBLIC_2 gives false answers: "

    Scenario: A duplicate peer counts once
      Given 1 foreign node
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: One peer in two rows
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_1_URL)           |          |          |
        """
      Then the exit code is 1
      And it prints "is listed twice, and would count as two peers"

  Rule: A node on another chain is distinguished from one that is behind

    Scenario: A node of another network fails at once
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: A chain of its own
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain
        """
      Then the exit code is 1
      And it prints "NODE_1 is on another network: its genesis block is"

    Scenario: A node without peers is on its own branch
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: No initial peers
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And a cluster of 1 node
            And node "NODE_1" is at height 1 in 30 seconds
            Then I wait for all nodes to be synced to the chain in 4 seconds
        """
      Then the exit code is 1
      And it prints "a node is on a branch that leaves the chain of "

    Scenario: The remaining blocks of a node that stays behind are shown
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Public
          Scenario: No download
            Given the application is "devchain"
            And I have public cryptarchia endpoint peers:
              | public_cryptarchia_endpoint | username | password |
              | env(THEIRS_1_URL)           |          |          |
              | env(THEIRS_2_URL)           |          |          |
              | env(THEIRS_3_URL)           |          |          |
            And we join an external network
            And node "NODE_1" has user config override "leads" as "false"
            And a cluster of 1 node
            Then I wait for all nodes to be synced to the chain in 5 seconds
        """
      Then the exit code is 1
      And it prints "not all nodes are at "
      And it prints "blocks behind"
