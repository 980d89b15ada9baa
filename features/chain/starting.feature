Feature: Nodes join a chain

  Background:
    Given the application is "devchain"

  Rule: A node may have to download the chain first

    Background:
      Given the cluster uses cryptarchia security parameter 60

    Scenario: Without a step that asks for it, a late node does not wait for its peer
      Given I have a cluster with capacity of 2 nodes
      When I start node "NODE_1"
      And I start peer node "NODE_2" connected to node "NODE_1"
      And I kill NODE_1
      And I restart NODE_2
      Then node "NODE_2" is online in 20 seconds

    Scenario: Founding nodes download the chain from all their peers
      Given we use IBD peers
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    |               |             | NODE_1       |
        | NODE_3    |               |             | NODE_2       |
      And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
      When I kill NODE_2
      And I kill NODE_3
      And I start NODE_3
      And I record node "NODE_1" height as "alone"
      And node "NODE_1" reaches 3 blocks beyond recorded height "alone" in 60 seconds
      Then node "NODE_3" is bootstrapping in 30 seconds
      When I start NODE_2
      Then node "NODE_3" is online in 20 seconds
      And all nodes converged to within 1 blocks in 30 seconds

    Scenario: Founding nodes download the chain from named peers, which are set last
      Given we use IBD peers
      And I have IBD peers:
        | ibd_peer |
        | NODE_1   |
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to   |
        | NODE_1    |               |             |                |
        | NODE_2    |               |             | NODE_1         |
        | NODE_3    |               |             | NODE_1, NODE_2 |
      And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
      When I kill NODE_1
      And I kill NODE_3
      And I start NODE_3
      And I record node "NODE_2" height as "alone"
      And node "NODE_2" reaches 3 blocks beyond recorded height "alone" in 60 seconds
      Then node "NODE_3" is bootstrapping in 30 seconds
      When I start NODE_1
      Then node "NODE_3" is online in 20 seconds

    Scenario: Founding nodes download the chain from named peers, which are set first
      Given I have IBD peers:
        | ibd_peer |
        | NODE_1   |
      And we use IBD peers
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to   |
        | NODE_1    |               |             |                |
        | NODE_2    |               |             | NODE_1         |
        | NODE_3    |               |             | NODE_1, NODE_2 |
      And all nodes have at least 2 blocks and converged to within 1 blocks in 30 seconds
      When I kill NODE_1
      And I kill NODE_3
      And I start NODE_3
      And I record node "NODE_2" height as "alone"
      And node "NODE_2" reaches 3 blocks beyond recorded height "alone" in 60 seconds
      Then node "NODE_3" is bootstrapping in 30 seconds
      When I start NODE_1
      Then node "NODE_3" is online in 20 seconds

  Rule: Joining takes the configured time

    Scenario: A node waits after its download
      Given the cluster uses prolonged bootstrap period of 2 seconds
      And I have a cluster with capacity of 4 nodes
      When I start node "NODE_1" to be ready between 2 and 30 seconds
      And I start peer node "NODE_2" connected to node "NODE_1" to be ready between 2 and 30 seconds
      And I start peer node "NODE_3" connected to node "NODE_1" and node "NODE_2" to be ready between 2 and 30 seconds
      And I immediate start peer node "NODE_4" connected to node "NODE_1" and node "NODE_2"
      Then I wait for all nodes to be responsive in 20 seconds
      And node "NODE_4" is online in 20 seconds
      And all nodes converged to within 2 blocks in 30 seconds

  Rule: Nodes connect to their configured peers

    Scenario: Two chains converge after a node connects them
      Given the cluster uses cryptarchia security parameter 60
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    |               |             | NODE_1       |
      And all nodes have at least 1 blocks and converged to within 1 blocks in 30 seconds
      When I start peer node "NODE_3" connected to node "NODE_1"
      And node "NODE_3" is online in 20 seconds
      And I kill NODE_1
      And I record node "NODE_2" height as "apart"
      And node "NODE_2" reaches 2 blocks beyond recorded height "apart" in 60 seconds
      And node "NODE_3" reaches 2 blocks beyond recorded height "apart" in 60 seconds
      Then NODE_2 and NODE_3 are on branches of at least 2 blocks in 60 seconds
      When I connect node "NODE_3" to node "NODE_2" at runtime
      Then node "NODE_3" has at least 1 peers within 10 seconds
      And all nodes converged to within 1 blocks in 30 seconds

    Scenario: Nodes without peers have separate chains
      Given the cluster uses cryptarchia security parameter 60
      And I have a cluster with capacity of 3 nodes
      When I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    |               |             |              |
      And I immediate start node "NODE_3"
      Then I wait for all nodes to be responsive in 20 seconds
      And NODE_1 and NODE_2 are on branches of at least 8 blocks in 60 seconds
      And NODE_1 and NODE_3 are on branches of at least 8 blocks in 60 seconds
      And NODE_2 and NODE_3 are on branches of at least 8 blocks in 60 seconds
      When I stop node "NODE_2"
      And I start peer node "NODE_2" connected to node "NODE_1"
      And I connect node "NODE_3" to node "NODE_1" at runtime
      Then all nodes converged to within 1 blocks in 30 seconds

    Scenario: The same table starts stopped nodes again
      Given I have a cluster with capacity of 2 nodes
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    |               |             | NODE_1       |
      And node "NODE_2" is at height 2 in 30 seconds
      And I record the LIB of node "NODE_2" as "final"
      When I stop all nodes
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    |               |             | NODE_1       |
      Then 2 nodes are running
      And node "NODE_1" has the recorded block "final" on its chain in 10 seconds
      And all nodes converged to within 1 blocks in 30 seconds

    Scenario: A node that starts in the background can be the peer of the next one
      Given I have a cluster with capacity of 3 nodes
      When I start node "NODE_1"
      And I immediate start peer node "NODE_2" connected to node "NODE_1"
      And I start peer node "NODE_3" connected to node "NODE_2"
      Then I wait for all nodes to be responsive in 20 seconds

    Scenario: The last step may start a node in the background
      Given a cluster of 1 node
      When I immediate start node "NODE_2"

  Rule: The genesis can be configured

    Scenario: A value of the genesis is changed
      Given I have deployment config override "security_parameter" as "2"
      And a cluster of 2 nodes
      Then all nodes have at least 3 blocks and converged to within 1 blocks in 30 seconds
      And all nodes share the same LIB at or above height 2 in 20 seconds
