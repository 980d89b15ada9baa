# This feature needs a network that stays up. Start one, and name the `http` endpoint of one of its nodes:
#   trellis up cosmos --nodes 4
#   COSMOS_URL=http://127.0.0.1:PORT trellis test manual
Feature: Sync to a running network

  Scenario: A new node follows the network
    Given the application is "cosmos"
    And I have initial peers:
      | initial_peer    |
      | env(COSMOS_URL) |
    And I have public cryptarchia endpoint peers:
      | public_cryptarchia_endpoint | username | password |
      | env(COSMOS_URL)             |          |          |
    And a cluster of 1 node
    Then I wait for all nodes to be synced to the chain in 2 minutes
