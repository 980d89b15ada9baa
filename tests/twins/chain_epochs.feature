Feature: Claims about slots, epochs and a node that leaves the chain fail when they are false or unknown

  Background:
    Given the application is "devchain"
    And I have deployment config override "block_time_ms" as "100"
    And the cluster uses cryptarchia security parameter 1000

  # fails with: waited 2s for
  @false
  Scenario Outline: It does not happen that <claim>
    Given a cluster of 1 node
    And NODE_1 advances by 1 slot in 30 seconds
    Then <claim>

    Examples:
      | claim                                          |
      | NODE_1 reaches epoch 1000000 in 2 seconds      |
      | all nodes reach epoch 1000000 in 2 seconds     |
      | NODE_1 advances by 1000000 epochs in 2 seconds |
      | NODE_1 reaches slot 1000000 in 2 seconds       |
      | all nodes reach slot 1000000 in 2 seconds      |
      | NODE_1 advances by 1000000 slots in 2 seconds  |

  # fails with: the earlier steps did not end before
  @false @inconclusive
  Scenario Outline: It is too late to claim that <claim>
    Given a cluster of 1 node
    And NODE_1 reaches epoch 1 in 30 seconds
    Then <claim>

    Examples:
      | claim                       |
      | no node has reached epoch 1 |
      | no node has reached slot 1  |

  @silent
  Scenario Outline: Earlier answers do not show that <claim>
    Given a cluster of 2 nodes
    And all nodes reach slot 1 in 30 seconds
    And all nodes reach epoch 1 in 30 seconds
    When NODE_2 hangs
    Then <claim>

    Examples:
      | claim                                   |
      | NODE_2 reaches epoch 1 in 4 seconds     |
      | all nodes reach epoch 1 in 4 seconds    |
      | NODE_2 advances by 1 epoch in 4 seconds |
      | no node has reached epoch 1000000       |
      | NODE_2 reaches slot 1 in 4 seconds      |
      | all nodes reach slot 1 in 4 seconds     |
      | NODE_2 advances by 1 slot in 4 seconds  |
      | no node has reached slot 1000000        |

  # fails with: of which NODE_2 takes none
  @false
  Scenario: A node that makes all blocks has not left the chain
    Given node "NODE_1" has user config override "leads" as "false"
    And a cluster of 2 nodes
    And NODE_1 is at height 1 in 30 seconds
    Then only NODE_2 leaves the chain for 8 blocks in 4 seconds

  # fails with: of which NODE_3 takes none
  @false
  Scenario: The other nodes are not on one chain either
    Given I have a cluster with capacity of 3 nodes
    And I start NODE_1
    And I start NODE_2
    And only NODE_2 leaves the chain for 1 block in 30 seconds
    And I start NODE_3
    And NODE_1 and NODE_3 are on branches of at least 1 blocks in 30 seconds
    Then only NODE_3 leaves the chain for 1 block in 2 seconds

  # fails with: NODE_2: no answer
  @silent
  Scenario: A silent node may have taken the blocks
    Given a cluster of 2 nodes
    When NODE_2 hangs
    Then only NODE_2 leaves the chain for 1 block in 2 seconds
