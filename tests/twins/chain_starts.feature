Feature: Claims about starting and syncing a chain node fail when they are false or unknown

  Background:
    Given the application is "devchain"
    And I have deployment config override "block_time_ms" as "100"

  Rule: A node is ready in a given time

    Background:
      Given I have a cluster with capacity of 3 nodes

    # fails with: which is less than 100s
    @false
    Scenario Outline: The node is ready too soon: <start>
      Given I start NODE_1
      And I start NODE_2
      Then <start> to be ready between 100 and 200 seconds

      Examples:
        | start                                              |
        | I start NODE_3                                     |
        | I start peer NODE_3 connected to NODE_1            |
        | I start peer NODE_3 connected to NODE_1 and NODE_2 |

    # fails with: NODE_3: not ready
    @silent
    Scenario Outline: The node listens on another port: <start>
      Given node "NODE_3" has user config override "http_listen" as "127.0.0.1:0"
      And I start NODE_1
      And I start NODE_2
      Then <start> to be ready between 0 and 1 seconds

      Examples:
        | start                                              |
        | I start NODE_3                                     |
        | I start peer NODE_3 connected to NODE_1            |
        | I start peer NODE_3 connected to NODE_1 and NODE_2 |

  Rule: Nodes are synced to a public chain

    Background:
      Given a local public chain of 1 node with 3 blocks

    # fails with: NODE_1 is on another network
    @false
    Scenario Outline: The node has another genesis block: <claim>
      Given I have deployment config override "chain_id" as "another"
      And a cluster of 1 node
      Then <claim>

      Examples:
        | claim                                                        |
        | I wait for all nodes to be synced to the chain               |
        | I wait for all nodes to be synced to the chain in 30 seconds |

    # fails with: NODE_1 is unreachable
    @silent
    Scenario: A node that was synced is silent
      Given node "NODE_1" has user config override "leads" as "false"
      And a cluster of 1 node
      And I wait for all nodes to be synced to the chain in 30 seconds
      When NODE_1 hangs
      Then I wait for all nodes to be synced to the chain in 1 seconds

    # fails with: 503
    @silent
    Scenario: The peers of a node that was synced are down
      Given a cluster of 1 node
      And I wait for all nodes to be synced to the chain in 30 seconds
      When the public peers are rough:
        | peer | habit  | value  |
        | all  | outage | always |
      Then I wait for all nodes to be synced to the chain in 2 seconds

    # fails with: NODE_1 did not stay synced
    @false
    Scenario Outline: A node loses its peers just before the end: <last>
      Given node "NODE_1" has user config override "leads" as "false"
      And a cluster of 1 node
      And I wait for all nodes to be synced to the chain in 30 seconds
      Then from now on, all nodes stay synced to the public chain
      When I send POST /devchain/peers/block to NODE_1:
        """json
        ["*"]
        """
      And <last>

      Examples:
        | last              |
        | NODE_1 is running |
        | I stop all nodes  |
        | I kill NODE_1     |

    # fails with: NODE_1: cannot check the invariant
    @silent
    Scenario: A node that should stay synced is silent
      Given nodes may be silent for 2 seconds
      And node "NODE_1" has user config override "leads" as "false"
      And a cluster of 1 node
      And I wait for all nodes to be synced to the chain in 30 seconds
      Then from now on, all nodes stay synced to the public chain
      When NODE_1 hangs
