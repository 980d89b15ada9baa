Feature: A manual cluster that has joined a public node

  Scenario: Its node is synced after a restart
    Given the application is "devchain"
    And the attached cluster "up:mine"
    And I have public cryptarchia endpoint peers:
      | public_cryptarchia_endpoint | username | password |
      | env(PEER_1)                 |          |          |
      | env(PEER_2)                 |          |          |
      | env(PEER_3)                 |          |          |
    And NODE_1 may be stopped and started although it is borrowed
    When the nodes are ready
    And I restart NODE_1
    Then I wait for all nodes to be synced to the chain in 60 seconds
