Feature: litecoind nodes are synced to public peers

  The same check as on other chains, with `litecoind`: requests need a user and a password, and
  each header is checked against its block id, so that forged headers are detected.

  Background:
    Given the application is "litecoin"
    And 3 foreign nodes

  Scenario: A node downloads the chain and follows it
    When I run the harness on this feature:
      """
      Feature: Public
        Scenario: A node joins
          Given the application is "litecoin"
          And I have public cryptarchia endpoint peers:
            | public_cryptarchia_endpoint | username           | password               |
            | env(THEIRS_1_URL)           | env(THEIRS_1_USER) | env(THEIRS_1_PASSWORD) |
            | env(THEIRS_2_URL)           | env(THEIRS_2_USER) | env(THEIRS_2_PASSWORD) |
            | env(THEIRS_3_URL)           | env(THEIRS_3_USER) | env(THEIRS_3_PASSWORD) |
          And we join an external network
          And I have initial peers:
            | initial_peer       |
            | env(THEIRS_1_PEER) |
          And a cluster of 1 node
          Then I wait for all nodes to be synced to the chain in 60 seconds
          When I record node "NODE_1" height as "synced"
          Then node "NODE_1" reaches 3 blocks beyond recorded height "synced" in 60 seconds
          And I wait for all nodes to be synced to the chain
      """
    Then the exit code is 0
    And the foreign nodes were not affected

  Scenario: One peer with forged headers is ignored, and with two there is no majority
    Given THEIRS_2 serves forged headers
    When I run the harness on this feature:
      """
      Feature: Public
        Scenario: One faulty peer
          Given the application is "litecoin"
          And I have public cryptarchia endpoint peers:
            | public_cryptarchia_endpoint | username           | password               |
            | env(THEIRS_1_URL)           | env(THEIRS_1_USER) | env(THEIRS_1_PASSWORD) |
            | env(THEIRS_2_URL)           | env(THEIRS_2_USER) | env(THEIRS_2_PASSWORD) |
            | env(THEIRS_3_URL)           | env(THEIRS_3_USER) | env(THEIRS_3_PASSWORD) |
          And we join an external network
          And I have initial peers:
            | initial_peer       |
            | env(THEIRS_1_PEER) |
          And a cluster of 1 node
          Then I wait for all nodes to be synced to the chain in 60 seconds
      """
    Then the exit code is 0
    Given THEIRS_3 serves forged headers
    When I run the harness on this feature:
      """
      Feature: Public
        Scenario: Two faulty peers
          Given the application is "litecoin"
          And I have public cryptarchia endpoint peers:
            | public_cryptarchia_endpoint | username           | password               |
            | env(THEIRS_1_URL)           | env(THEIRS_1_USER) | env(THEIRS_1_PASSWORD) |
            | env(THEIRS_2_URL)           | env(THEIRS_2_USER) | env(THEIRS_2_PASSWORD) |
            | env(THEIRS_3_URL)           | env(THEIRS_3_USER) | env(THEIRS_3_PASSWORD) |
          And we join an external network
          And I have initial peers:
            | initial_peer       |
            | env(THEIRS_1_PEER) |
          And a cluster of 1 node
          Then I wait for all nodes to be synced to the chain in 6 seconds
      """
    Then the exit code is 1
    And it prints "the hash of the header is "

  Scenario: A node without peers is not synced
    When I run the harness on this feature:
      """
      Feature: Public
        Scenario: Alone
          Given the application is "litecoin"
          And I have public cryptarchia endpoint peers:
            | public_cryptarchia_endpoint | username           | password               |
            | env(THEIRS_1_URL)           | env(THEIRS_1_USER) | env(THEIRS_1_PASSWORD) |
            | env(THEIRS_2_URL)           | env(THEIRS_2_USER) | env(THEIRS_2_PASSWORD) |
            | env(THEIRS_3_URL)           | env(THEIRS_3_USER) | env(THEIRS_3_PASSWORD) |
          And we join an external network
          And a cluster of 1 node
          When I mine 2 blocks on NODE_1
          Then I wait for all nodes to be synced to the chain in 4 seconds
      """
    Then the exit code is 1
    And it prints "a node is on a branch that leaves the chain of "
