# Four validators keep two cores busy, so the scenarios take turns.
@serial
Feature: A network of Cosmos SDK validators

  Background:
    Given the application is "cosmos"
    And nodes must be ready within 2 minutes
    And a cluster of 4 nodes
    And all nodes share the same LIB at or above height 2 in 60 seconds

  Scenario: The validators start from one genesis, and execute a transfer
    When I send transfer to NODE_2
    And I record /txhash of the answer as transaction "payment"
    Then transaction "payment" succeeds on NODE_4 in 30 seconds

  Scenario: A late node downloads the chain
    Given I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
    And NODE_1 is at height 10 in 60 seconds
    And I record the LIB of NODE_1 as "before"
    When I start NODE_5
    Then NODE_5 has the recorded block "before" on its chain in 60 seconds
    And all nodes converged to within 1 blocks in 60 seconds
    And every node has every final transaction within 60 seconds

  Scenario: Three validators go on while the fourth is down
    Given I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
    And 2 more transactions are final within 60 seconds
    When I kill NODE_4
    Then 2 more transactions are final within 60 seconds
    When I start NODE_4
    Then every node has every final transaction within 60 seconds

  Scenario: The chain goes on after a partition without a majority
    Given I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
    And 2 more transactions are final within 60 seconds
    When I partition the network into:
      | NODE_1, NODE_2  |
      | the other nodes |
    And the cluster runs for 5 seconds
    And I heal the network
    Then every node has every final transaction within 2 minutes
