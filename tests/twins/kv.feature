Feature: Twins of the key-value phrases

  A poll waits 1 second for an answer. Silent twins wait longer, so that they judge a view with a
  silent node.

  Rule: Keys

    # fails with: <error>
    @false
    Scenario Outline: An acknowledged write is lost
      Given a cluster of 1 node
      And I write "old" to key "colour"
      And I create a snapshot "early" of NODE_1
      And I write "new" to key "colour"
      And <claim>
      When I stop NODE_1
      And I restore NODE_1 from snapshot "early" of NODE_1
      And I start NODE_1
      And writes are accepted within 30 seconds
      Then <claim>

      Examples:
        | claim                                                         | error             |
        | key "colour" reads "new" on NODE_1                            | reads "old"       |
        | every node has every acknowledged write within 30 seconds     | are not on NODE_1 |
        | no acknowledged write is lost                                 | are not on NODE_1 |
        | a linearizable read of every acknowledged key gives its value | are not on NODE_1 |

    # fails with: reads "new" on NODE_1
    @false
    Scenario: A key has a value
      Given a cluster of 1 node
      And writes are accepted within 30 seconds
      And key "colour" reads nothing on NODE_1
      When I write "new" to key "colour"
      Then key "colour" reads nothing on NODE_1

    @silent
    Scenario Outline: The only node does not answer reads
      Given a cluster of 1 node
      And I write "new" to key "colour"
      And <claim>
      When NODE_1 hangs
      Then <claim>

      Examples:
        | claim                                                         |
        | no acknowledged write is lost                                 |
        | a linearizable read of every acknowledged key gives its value |
        | key "colour" reads "new" on NODE_1                            |
        | key "size" reads nothing on NODE_1                            |

    # fails with: to be acknowledged
    @silent @violation
    Scenario: No node answers a write
      Given a cluster of 1 node
      And writes are accepted within 30 seconds
      When NODE_1 hangs
      Then writes are accepted within 1 second

    # fails with: to be acknowledged
    @silent @violation
    Scenario: No node answers the background writer
      Given a cluster of 1 node
      And I keep writing
      And 5 more writes are acknowledged within 30 seconds
      When NODE_1 hangs
      Then 5 more writes are acknowledged within 1 second

    # fails with: to be acknowledged
    @false
    Scenario Outline: There is no quorum
      Given a cluster of 2 nodes
      And I stop NODE_2
      And I keep writing
      Then <claim> within 1 second

      Examples:
        | claim                          |
        | writes are accepted            |
        | 5 more writes are acknowledged |

    # fails with: acknowledged a write
    @false
    Scenario: A write is not refused
      Given a cluster of 1 node
      And I write 1 key
      Then writes are refused within 30 seconds

  Rule: Leaders

    # fails with: <error>
    @false
    Scenario Outline: One node leads, and another one was never added
      Given a cluster of 1 node
      And I write 1 key
      And the leader is running
      When I start NODE_2
      Then <claim> within 1 second

      Examples:
        | claim                       | error                       |
        | the nodes agree on a leader | to follow one leader        |
        | another leader is agreed on | a leader other than NODE_1  |
        | no leader is agreed on      | to have no leader           |
        | NODE_2 follows the leader   | NODE_2 to follow            |
        | NODE_2 has caught up        | the same keys as the leader |
        | 2 nodes have a vote         | the same 2 voters           |

    # fails with: does not lead
    @false
    Scenario: Another node leads
      Given a cluster of 3 nodes
      And the nodes agree on a leader within 60 seconds
      Then a follower is the leader

    # fails with: for a leader
    @silent
    Scenario: The leader does not answer
      Given a cluster of 1 node
      And NODE_1 is the leader
      When NODE_1 hangs
      Then NODE_1 is the leader

    # fails with: no answer
    @silent
    Scenario Outline: The others have a quorum without the node that hangs
      Given a cluster of 3 nodes
      And I write 1 key
      And every node has every acknowledged write within 30 seconds
      When the leader hangs
      And another leader is agreed on within 30 seconds
      Then <claim> within 3 seconds

      Examples:
        | claim                                |
        | every node answers                   |
        | the nodes agree on a leader          |
        | the former leader follows the leader |
        | the former leader has caught up      |
        | 3 nodes have a vote                  |

    @silent
    Scenario: A replica does not answer
      Given a cluster of 3 nodes
      And I write 1 key
      And every node has every acknowledged write within 30 seconds
      When a follower hangs
      Then every node has every acknowledged write within 5 seconds

    @silent
    Scenario: The new leader does not answer
      Given a cluster of 3 nodes
      And I kill the leader
      And another leader is agreed on within 30 seconds
      When all nodes hang
      Then another leader is agreed on within 3 seconds

    @silent
    Scenario Outline: Silence is no refusal, and does not show that there is no leader
      Given a cluster of 2 nodes
      And I stop NODE_2
      And <claim> within 30 seconds
      When NODE_1 hangs
      Then <claim> within 3 seconds

      Examples:
        | claim                  |
        | writes are refused     |
        | no leader is agreed on |

    # fails with: no node is running
    @false @inconclusive
    Scenario: No node can be asked for a leader
      Given a cluster of 1 node
      When I stop all nodes
      Then no leader is agreed on within 1 second

  Rule: An unreachable node is unknown

    Background:
      Given 1 foreign node
      And THEIRS_1 is killed from outside
      And the foreign nodes are external nodes of this scenario
      And at least 1 node must be ready
      And a cluster of 1 node

    # fails with: THEIRS_1 is unreachable
    @false @inconclusive
    Scenario: It does not answer
      Then every node answers within 1 second

    # fails with: THEIRS_1 is unreachable
    @silent
    Scenario Outline: It could contradict the others
      Then <claim>

      Examples:
        | claim                                                   |
        | no leader is agreed on within 1 second                  |
        | writes are refused within 1 second                      |
        | every node has every acknowledged write within 1 second |
        | 1 node is running                                       |

    # fails with: answers now
    @false
    Scenario: It is back
      Given THEIRS_1 is unreachable
      When the owner of THEIRS_1 starts it again
      Then THEIRS_1 is unreachable
