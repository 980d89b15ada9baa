Feature: Claims about heights, finality and branches fail when they are false or unknown

  Background:
    Given the application is "devchain"
    And I have deployment config override "block_time_ms" as "100"

  Rule: One node that makes blocks

    Background:
      Given the cluster uses cryptarchia security parameter 2
      And a cluster of 1 node
      And I record the LIB of NODE_1 as "final"
      And I record NODE_1 height as "earlier"

    # fails with: waited 1s for
    @false
    Scenario Outline: It never happens that <claim>
      Then <claim>

      Examples:
        | claim                                                                                 |
        | NODE_1 has at least 1 peers within 1 seconds                                          |
        | NODE_1 is at height 100000 in 1 seconds                                               |
        | NODE_1 is bootstrapping in 1 seconds                                                  |
        | NODE_1 reaches 100000 blocks beyond recorded height "earlier" in 1 seconds            |
        | all nodes have at least 100000 blocks and converged to within 1 blocks in 1 seconds   |
        | all nodes share the same LIB at or above height 100000 in 1 seconds                   |
        | a reorg of at least 1 blocks was seen in 1 seconds                                    |
        | NODE_1 leaves the recorded block "final" in a reorg of at least 1 blocks in 1 seconds |

    # fails with: , not 0
    @false
    Scenario: The height is another one
      Then NODE_1 is exactly at height 0

    # fails with: below height 100000
    @false
    Scenario: The LIB is lower
      Then NODE_1 has its LIB at or above height 100000

    # fails with: is on the chain of NODE_1
    @false
    Scenario: The block is on the chain
      Then NODE_1 has not the recorded block "final" on its chain

    # fails with: before the genesis time did not last
    @false
    Scenario: The chain has begun
      Then the configured genesis time has not passed for 2 seconds

    # fails with: NODE_1: no answer
    @silent
    Scenario Outline: Earlier answers do not show that <claim>
      When NODE_1 hangs
      Then <claim>

      Examples:
        | claim                                                                 |
        | NODE_1 is at height 1 in 2 seconds                                    |
        | NODE_1 is online in 2 seconds                                         |
        | NODE_1 reaches 0 blocks beyond recorded height "earlier" in 2 seconds |
        | NODE_1 has its LIB at or above height 1                               |
        | NODE_1 has the recorded block "final" on its chain in 2 seconds       |

    # fails with: waited 2s for NODE_1 to have 0 peers
    @silent
    Scenario: An earlier list of peers does not count
      Given NODE_1 has at least 0 peers within 30 seconds
      When NODE_1 hangs
      Then NODE_1 has at least 0 peers within 2 seconds

  Rule: One node without blocks

    # fails with: waited 1s for
    @false
    Scenario Outline: Before the first block it is not true that <claim>
      Given the cluster uses prolonged bootstrap period of 600 seconds
      And a cluster of 1 node
      Then <claim>

      Examples:
        | claim                               |
        | NODE_1 is online in 1 seconds       |
        | all nodes agree on LIB in 1 seconds |

    # fails with: NODE_1: no answer
    @silent
    Scenario Outline: A node that was downloading does not show that <claim>
      Given the cluster uses prolonged bootstrap period of 600 seconds
      And a cluster of 1 node
      And NODE_1 is bootstrapping in 30 seconds
      When NODE_1 hangs
      Then <claim>

      Examples:
        | claim                                |
        | NODE_1 is bootstrapping in 2 seconds |
        | NODE_1 is exactly at height 0        |

    # fails with: (the limit is 3s): no usable answer from NODE_1
    @silent
    Scenario: A silent node may have begun the chain
      Given the chain starts 600 seconds from now
      And nodes may be silent for 3 seconds
      And a cluster of 1 node
      And I wait for all nodes to be responsive in 30 seconds
      When NODE_1 hangs
      Then the configured genesis time has not passed for 1 seconds

    # fails with: no node is running
    @false @inconclusive
    Scenario: Stopped nodes are not responsive
      Given a cluster of 1 node
      When I stop all nodes
      Then I wait for all nodes to be responsive in 2 seconds

  Rule: One node follows another

    Background:
      Given the cluster uses cryptarchia security parameter 2
      And node "NODE_2" has user config override "leads" as "false"
      And a cluster of 2 nodes
      And all nodes agree on LIB in 30 seconds

    # fails with: waited 1s for NODE_1 and NODE_2 to be on branches
    @false
    Scenario: There is one branch
      Then NODE_1 and NODE_2 are on branches of at least 1 blocks in 1 seconds

    # fails with: NODE_2: no answer
    @silent
    Scenario Outline: One of two nodes does not show that <claim>
      When NODE_2 hangs
      Then <claim>

      Examples:
        | claim                                                                             |
        | I wait for all nodes to be responsive in 2 seconds                                |
        | all nodes converged to within 1000 blocks in 2 seconds                            |
        | all nodes have at least 1 blocks and converged to within 1000 blocks in 2 seconds |
        | all nodes agree on LIB in 2 seconds                                               |
        | all nodes share the same LIB at or above height 1 in 2 seconds                    |

  Rule: Two nodes have separate chains

    Background:
      Given the cluster uses cryptarchia security parameter 1000
      And I have a cluster with capacity of 2 nodes
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    |               |             |              |
        | NODE_2    |               |             |              |
      And NODE_1 and NODE_2 are on branches of at least 1 blocks in 30 seconds
      And I record the tip of NODE_1 as "of the first"
      And I record the tip of NODE_2 as "of the second"

    # fails with: waited 1s for
    @false
    Scenario Outline: Without a connection it is not true that <claim>
      Then <claim>

      Examples:
        | claim                                                                  |
        | all nodes converged to within 1000 blocks in 1 seconds                 |
        | NODE_2 has the recorded block "of the first" on its chain in 1 seconds |

    # fails with: NODE_2: no answer
    @silent
    Scenario Outline: The last head of a silent node does not show that <claim>
      When NODE_2 hangs
      Then <claim>

      Examples:
        | claim                                                               |
        | NODE_1 and NODE_2 are on branches of at least 1 blocks in 2 seconds |
        | NODE_2 has not the recorded block "of the first" on its chain       |

    # fails with: there was no reorg
    @silent
    Scenario Outline: A silent node that is offered another branch does not show that <claim>
      When NODE_2 hangs
      And I stop NODE_1
      And I immediate start peer NODE_1 connected to NODE_2
      Then <claim>

      Examples:
        | claim                                                                                         |
        | a reorg of at least 1 blocks was seen in 2 seconds                                            |
        | NODE_2 leaves the recorded block "of the second" in a reorg of at least 1 blocks in 2 seconds |

  Rule: A borrowed node that never answered is unknown

    # fails with: THEIRS_2: no answer (unreachable since the cluster started)
    @silent
    Scenario: The reachable node is not all nodes
      Given 2 foreign nodes
      And THEIRS_2 is killed from outside
      And the foreign nodes are external nodes of this scenario
      And nodes must be ready within 3 seconds
      And at least 1 nodes must be ready
      When the nodes are ready
      Then all nodes converged to within 1000 blocks in 1 seconds
