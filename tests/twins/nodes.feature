Feature: Twins of the phrases about the states and sources of nodes

  # fails with: <error>
  @false
  Scenario Outline: One node is stopped, and one hangs
    Given the application is "puppet"
    And a cluster of 2 nodes
    When I stop NODE_1
    And NODE_2 hangs
    Then <claim>

    Examples:
      | claim                                       | error                    |
      | NODE_1 is running                           | is stopped, not running  |
      | 2 nodes are running                         | 1 nodes are running      |
      | 0 nodes are running                         | 1 nodes are running      |
      | NODE_2 is stopped                           | not stopped              |
      | NODE_2 is paused                            | not paused               |
      | NODE_2 is unreachable                       | not unreachable          |
      | NODE_1 ends by itself within 1 second       | to end by itself         |
      | NODE_2 ends by itself within 1 second       | to end by itself         |
      | NODE_1 is borrowed                          | not borrowed             |
      | NODE_1 and NODE_2 are one node              | are two nodes            |
      | NODE_1 is missing from the attached cluster | is not missing           |
      | the journal says "kill NODE_1"              | journal does not contain |

  # fails with: not owned
  @false
  Scenario: An external node is not owned
    Given the application is "puppet"
    And 1 foreign node
    And the foreign nodes are external nodes of this scenario
    When the nodes are ready
    Then THEIRS_1 is owned

  # fails with: NODE_2
  @silent @violation
  Scenario Outline: A node hangs
    Given the application is "puppet"
    And a cluster of 2 nodes
    And <claim> <first>
    When NODE_2 hangs
    Then <claim> <second>

    Examples:
      | claim                | first                   | second                |
      | NODE_2               | is running              | is running            |
      | 2 nodes              | are running             | are running           |
      | all nodes are        | ready within 30 seconds | ready within 1 second |
      | at least 2 nodes are | ready within 30 seconds | ready within 1 second |

  # fails with: THEIRS_1
  @false
  Scenario Outline: An external node without an identity is dead from the start
    Given the application is "<application>"
    And 1 foreign node
    And THEIRS_1 is killed from outside
    And the foreign nodes are external nodes of this scenario
    And at least 1 node must be ready
    And a cluster of 1 node
    Then THEIRS_1 is running

    Examples:
      | application    |
      | puppet         |
      | puppet-by-port |

  # fails with: NODE_2: not ready
  @false
  Scenario Outline: A node answers that it is not ready
    Given NODE_2 has user config override "faults.never_ready" as "true"
    And at least 1 node must be ready
    And a cluster of 2 nodes
    Then <claim> within 1 second

    Examples:
      | claim                      |
      | all nodes are ready        |
      | at least 2 nodes are ready |

  @false @inconclusive
  Scenario: No node is left that could be ready
    Given the application is "puppet"
    And a cluster of 1 node
    When I stop all nodes
    Then all nodes are ready within 1 second
