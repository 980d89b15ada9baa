Feature: A node starts with the saved data of another one

  The saved node is cut off first, so that its last blocks can only come from the snapshot.

  Background:
    Given the application is "devchain"
    # Branches with final blocks never join again, and on a busy machine the nodes stay apart for long.
    And the cluster uses cryptarchia security parameter 200
    And I start nodes with wallet resources:
      | node_name | account_index | wallet_name | connected_to   |
      | NODE_1    |               |             |                |
      | NODE_2    |               |             | NODE_1         |
      | NODE_3    |               |             | NODE_1, NODE_2 |

  Scenario: A new node starts with the saved data of another one
    Given all nodes have at least 4 blocks and converged to within 1 blocks in 40 seconds
    And these nodes and the others refuse each other as peers:
      | node_name |
      | NODE_3    |
    And I record the tip of node "NODE_3" as "saved"
    When I create a snapshot "early" of node "NODE_3"
    And I stop all nodes
    And I will initialize started nodes from snapshot "early" source node "NODE_3"
    And I start node "NODE_4"
    Then node "NODE_4" has the recorded block "saved" on its chain in 10 seconds
    When I start the stopped nodes
    Then all nodes have at least 6 blocks and converged to within 1 blocks in 30 seconds

  Scenario: The saved data of a stopped node are restored on another one
    Given all nodes have at least 2 blocks and converged to within 1 blocks in 40 seconds
    And I create a snapshot "all" of all nodes
    And these nodes and the others refuse each other as peers:
      | node_name |
      | NODE_1    |
    And NODE_1 and NODE_2 are on branches of at least 1 blocks in 30 seconds
    And I record the tip of node "NODE_1" as "of NODE_1 alone"
    And node "NODE_2" has not the recorded block "of NODE_1 alone" on its chain
    When I will create a snapshot "end" of all nodes when stopping
    And I stop all nodes
    Then NODE_1 is stopped
    When I restore NODE_2 from snapshot "end" of NODE_1
    And I start node "NODE_2"
    Then node "NODE_2" has the recorded block "of NODE_1 alone" on its chain in 10 seconds
    When I start the stopped nodes
    Then all nodes converged to within 1 blocks in 30 seconds
