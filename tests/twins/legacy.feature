@own-phrases
Feature: Red twins of the phrases of 9009a13

  Background:
    Given the application is "projection"

  Rule: Shards

    # fails with: waited
    Scenario Outline: Two nodes have all views each
      Given NODE_1 has user config override "copies" as "2"
      And NODE_2 has user config override "copies" as "2"
      And a NATS server and 2 projection nodes
      And others have the shards of NODE_1 within 30 seconds
      And others have the shards of NODE_2 within 30 seconds
      When <fault>
      Then <claim>

      @false
      Examples:
        | fault             | claim                                            |
        | I publish 1 event | the shards are shared out evenly within 1 second |

      @silent
      Examples:
        | fault        | claim                                             |
        | NODE_2 hangs | others have the shards of NODE_1 within 5 seconds |

    # fails with: waited
    Scenario Outline: The only node has all shards
      Given a NATS server and 1 projection node
      And the shards are shared out evenly within 30 seconds
      When <fault>
      Then <claim>

      @false
      Examples:
        | fault             | claim                                            |
        | I publish 1 event | others have the shards of NODE_1 within 1 second |

      @silent
      Examples:
        | fault        | claim                                             |
        | NODE_1 hangs | the shards are shared out evenly within 5 seconds |

  Rule: Retries

    Background:
      Given a NATS server and 1 projection node
      And I publish 3 events
      And I publish an event that breaks the contract
      And I publish 2 events of the poisoned key
      And the later events of the poisoned key wait behind it within 30 seconds
      And retrying the poisoned key does not get past the poison event

    # fails with: drop the poison event first
    @false
    Scenario: The event is in quarantine
      When I retry the poisoned key

    # fails with: to be in quarantine
    @false
    Scenario: The event was dropped
      When I drop the poison event
      And I retry the poisoned key
      Then retrying the poisoned key does not get past the poison event

    # fails with: no answer
    @silent
    Scenario: The node hangs
      When NODE_1 hangs
      Then retrying the poisoned key does not get past the poison event
