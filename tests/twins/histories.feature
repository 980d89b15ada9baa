Feature: Twins of the phrases about histories

  Background:
    Given a cluster of 1 node
    And a leader is agreed on within 30 seconds
    And 2 clients keep reading and writing 30 keys
    And 200 more operations succeed within 60 seconds

  # fails with: <error>
  @false @serial
  Scenario Outline: The node goes back to earlier data
    When I create a snapshot "early" of NODE_1
    And 500 more operations succeed within 60 seconds
    And I stop NODE_1
    And I restore NODE_1 from snapshot "early" of NODE_1
    And I start NODE_1
    And 100 more operations succeed within 60 seconds
    Then <claim>

    Examples:
      | claim                           | error              |
      | the history is linearizable     | shows a stale read |
      | no acknowledged write is lost   | shows a lost write |
      | the history shows a double swap | does not show      |

  # fails with: does not show
  @false
  Scenario: Nothing is lost
    Then the history shows a lost write

  # fails with: no client worked during a fault
  @false @inconclusive
  Scenario: A fault misses the clients
    Given the history is linearizable
    When I restart NODE_1
    Then the history is linearizable

  # fails with: <error>
  @false @inconclusive
  Scenario Outline: The only node is down
    When NODE_1 hangs
    And I kill NODE_1
    Then <claim> within 1 second

    Examples:
      | claim                     | error              |
      | 5 more operations succeed | no node is running |
      | a leader is agreed on     | no node is running |

  # fails with: <error>
  @silent
  Scenario Outline: The only node hangs
    When NODE_1 hangs
    Then <claim>

    Examples:
      | claim                                  | error               |
      | a leader is agreed on within 3 seconds | no answer           |
      | the history is linearizable            | too little evidence |
      | the history shows a stale read         | too little evidence |

    @violation
    Examples:
      | claim                                     | error     |
      | 5 more operations succeed within 1 second | waited 1s |

  # fails with: must perform or refuse an operation in the end
  @silent
  Scenario: One of several nodes hangs
    Given the history is linearizable
    And I stop all nodes
    And a cluster of 3 nodes
    And 6 clients keep reading and writing 2 keys
    And 200 more operations succeed within 60 seconds
    When a follower hangs
    Then the history is linearizable
