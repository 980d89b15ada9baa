Feature: Nodes keep one chain

  Background:
    Given the application is "litecoin"

  Scenario: Nodes sync to a public chain and follow it
    Given a local public chain of 3 nodes with 10 blocks
    And a cluster of 2 nodes
    Then I wait for all nodes to be synced to the chain in 60 seconds
    When I record node "NODE_1" height as "synced"
    Then node "NODE_1" reaches 5 blocks beyond recorded height "synced" in 30 seconds
