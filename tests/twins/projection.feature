@own-phrases
Feature: Twins of the phrases about projection nodes

  A poll waits 2 seconds for an answer. Silent twins wait longer, so that they judge a view with a
  silent node.

  Background:
    Given the application is "projection"

  Rule: Views

    # fails with: on NODE_1
    @false
    Scenario Outline: Events wait behind two poison events, so they are in no view
      Given a NATS server and 1 projection node
      When I publish an event that breaks the contract
      And I publish 2 events of the poisoned key
      And I publish an event that breaks the contract
      Then <claim>

      Examples:
        | claim                                                                         |
        | every node shows every acknowledged event within 30 seconds                   |
        | every node shows every acknowledged event of all other keys within 30 seconds |
        | no acknowledged event is lost or doubled                                      |

    # fails with: differ from a clean replay
    @false
    Scenario: The store is damaged
      Given a NATS server and 1 projection node
      And I publish 3 events
      And every node shows every acknowledged event within 30 seconds
      And the views are those of a clean replay
      When the stored views of NODE_1 are damaged
      Then the views are those of a clean replay

    # fails with: no answer
    @silent
    Scenario Outline: The node hangs before a check without a deadline
      Given a NATS server and 1 projection node
      And I publish 3 events
      And every node shows every acknowledged event within 30 seconds
      When NODE_1 hangs
      Then <claim>

      Examples:
        | claim                                    |
        | no acknowledged event is lost or doubled |
        | the views are those of a clean replay    |

    @silent
    Scenario Outline: The node hangs
      Given a NATS server and 1 projection node
      And I publish 3 events
      And <claim> within 30 seconds
      When NODE_1 hangs
      Then <claim> within 5 seconds

      Examples:
        | claim                                     |
        | every node shows every acknowledged event |
        | the nodes share the views                 |
        | NODE_1 is ready for events                |
        | nothing is in quarantine                  |

  Rule: Nodes

    # fails with: waited 1s
    @false
    Scenario Outline: The only node works
      Given a NATS server and 1 projection node
      And the nodes share the views within 30 seconds
      Then <claim>

      Examples:
        | claim                                                    |
        | the other nodes have the views of NODE_1 within 1 second |
        | NODE_1 is not ready within 1 second and says "nats:"     |
        | NODE_1 is behind the stream within 1 second              |

    Scenario Outline: Two nodes have all views each
      Given NODE_1 has user config override "copies" as "2"
      And NODE_2 has user config override "copies" as "2"
      And a NATS server and 2 projection nodes
      And the other nodes have the views of NODE_1 within 30 seconds
      And the other nodes have the views of NODE_2 within 30 seconds
      When <fault>
      Then <claim>

      @false
      Examples:
        | fault             | claim                                     |
        | I publish 1 event | the nodes share the views within 1 second |

      @silent
      Examples:
        | fault        | claim                                                     |
        | NODE_2 hangs | the other nodes have the views of NODE_1 within 5 seconds |
        | NODE_2 hangs | nothing is in quarantine within 5 seconds                 |

    @false
    Scenario: The node has no server
      Given a NATS server and 1 projection node
      When I kill NATS
      And NODE_1 is not ready within 30 seconds and says "nats:"
      Then NODE_1 is ready for events within 1 second

    @silent
    Scenario: The node has no server, and hangs
      Given a NATS server and 1 projection node
      When I kill NATS
      And NODE_1 is not ready within 30 seconds and says "nats:"
      And NODE_1 hangs
      Then NODE_1 is not ready within 5 seconds and says "nats:"

    @silent
    Scenario: The node misses events because it hangs
      Given a NATS server and 1 projection node
      When NODE_1 hangs
      And I publish 3 events
      Then NODE_1 is behind the stream within 5 seconds

    # fails with: more events to be acknowledged
    Scenario Outline: Too few events are acknowledged
      Given a NATS server and 1 projection node
      And I keep publishing events
      And 5 more events are acknowledged within 30 seconds
      When <fault>
      Then <count> more events are acknowledged within 1 second

      @false
      Examples:
        | fault             | count   |
        | I publish 1 event | 1000000 |

      @silent
      Examples:
        | fault      | count |
        | NATS hangs | 5     |

  Rule: Poison

    Background:
      Given a NATS server and 1 projection node
      And I publish an event that breaks the contract
      And I publish 2 events of the poisoned key
      And the later events of the poisoned key wait behind it within 30 seconds

    @false
    Scenario: The event is in quarantine
      Then nothing is in quarantine within 1 second

    @false
    Scenario Outline: The event was dropped
      When I drop the poison event
      And nothing is in quarantine within 30 seconds
      Then <claim> within 1 second

      Examples:
        | claim                                               |
        | the poison event is in quarantine                   |
        | the later events of the poisoned key wait behind it |

    @silent
    Scenario Outline: The node hangs
      Given <claim> within 30 seconds
      When NODE_1 hangs
      Then <claim> within 5 seconds

      Examples:
        | claim                                                       |
        | the poison event is in quarantine                           |
        | the later events of the poisoned key wait behind it         |
        | every node shows every acknowledged event of all other keys |

  Rule: Rebuilds

    Scenario Outline: The new views are ready
      Given NODE_1 has user config override "cutover" as "<cutover>"
      And a NATS server and 1 projection node
      And I publish 3 events
      And I rebuild the views
      And the rebuilt views <state> within 30 seconds
      When <fault>
      Then the rebuilt views <claim> within 5 seconds

      @false
      Examples:
        | cutover   | state          | fault             | claim          |
        | command   | have caught up | I publish 1 event | are served     |
        | automatic | are served     | I publish 1 event | have caught up |

      @silent
      Examples:
        | cutover   | state          | fault        | claim          |
        | command   | have caught up | NODE_1 hangs | have caught up |
        | automatic | are served     | NODE_1 hangs | are served     |
