Feature: Nodes agree on one chain

  Background:
    Given the application is "devchain"

  @smoke
  Scenario Outline: <nodes> nodes agree on a growing chain
    Given a cluster of <nodes> nodes
    Then node "NODE_1" is at height 3 in 20 seconds
    And all nodes have at least 5 blocks and converged to within 2 blocks in 30 seconds
    And I query cryptarchia info for all nodes

    Examples:
      | nodes |
      | 1     |
      | 2     |
      | 5     |

  Scenario: Old blocks are final on all nodes
    Given the cluster uses cryptarchia security parameter 5
    And a cluster of 3 nodes
    Then all nodes agree on LIB in 60 seconds
    And all nodes share the same LIB at or above height 3 in 30 seconds

  Scenario: No block is made before the genesis time
    # The scenario ends before that time, however long the nodes take to start.
    Given the chain starts 3600 seconds from now
    And a cluster of 2 nodes
    Then the configured genesis time has not passed for 2 seconds
    And node "NODE_1" is exactly at height 0

  Scenario: A chain begins at its genesis time
    Given the chain starts 6 seconds from now
    And a cluster of 2 nodes
    Then node "NODE_2" is at height 1 in 40 seconds

  Scenario: Nodes are started one by one with named peers
    Given I have a cluster with capacity of 3 nodes
    When I start node "NODE_1"
    And I start peer node "NODE_2" connected to node "NODE_1"
    And I start peer node "NODE_3" connected to node "NODE_1" and node "NODE_2"
    Then node "NODE_3" has at least 2 peers within 10 seconds
    And all nodes converged to within 1 blocks in 20 seconds

  Scenario: A late joiner downloads the chain before it goes online
    Given I have a cluster with capacity of 3 nodes
    And all peers must be mode online after startup in 20 seconds
    When I start node "NODE_1"
    And I start peer node "NODE_2" connected to node "NODE_1"
    And node "NODE_1" is at height 12 in 30 seconds
    And I record node "NODE_1" height as "before"
    And I start peer node "NODE_3" connected to node "NODE_1" and node "NODE_2"
    Then node "NODE_3" reaches 3 blocks beyond recorded height "before" in 20 seconds
    And all nodes converged to within 2 blocks in 20 seconds

  Scenario: Nodes that are started at once do not wait for each other
    Given I have a cluster with capacity of 3 nodes
    When I start node "NODE_1"
    And I immediate start peer node "NODE_2" connected to node "NODE_1"
    And I immediate start peer node "NODE_3" connected to node "NODE_1"
    Then I wait for all nodes to be responsive in 20 seconds
    And all nodes converged to within 2 blocks in 30 seconds
