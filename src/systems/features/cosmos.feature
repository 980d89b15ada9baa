# Four validators keep two cores busy, so the scenarios take turns.
# The time limits leave room for a busy machine, on which a late node needs minutes to catch up.
@serial
Feature: A network of Cosmos SDK validators

  Background:
    Given the application is "cosmos"
    And a cluster of 4 nodes
    And all nodes share the same LIB at or above height 2 in 3 minutes

  Scenario: The validators start from one genesis, and execute a transfer
    When I send transfer to NODE_2
    And I record /txhash of the answer as transaction "payment"
    Then transaction "payment" succeeds on NODE_4 in 3 minutes

  Scenario: A late node downloads the chain
    Given I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
    And NODE_1 is at height 10 in 3 minutes
    And I record the LIB of NODE_1 as "before"
    When I start NODE_5
    Then NODE_5 has the recorded block "before" on its chain in 10 minutes
    And all nodes converged to within 1 blocks in 10 minutes
    And every node has every final transaction within 10 minutes

  Scenario: A late node starts from a snapshot
    Given NODE_1 is at height 13 in 3 minutes
    And I send GET /commit?height=5 to NODE_1
    And I record /result/signed_header/commit/block_id/hash of the answer as "trusted"
    And NODE_5 has user config override "values.trust_height" as "5"
    And NODE_5 has user config override "values.trust_hash" as "{{ trusted }}"
    When I start NODE_5
    Then NODE_5 has status/sync_info/earliest_block_height > 10 within 10 minutes
    And all nodes converged to within 1 blocks in 10 minutes

  Scenario: A validator that signs twice is removed
    Given NODE_1 answers GET /validators with /result/total = "4" within 3 minutes
    And NODE_5 has user config override "values.signs_as" as "NODE_4"
    When I start NODE_5
    Then NODE_1 answers GET /validators with /result/total = "3" within 10 minutes
    And NODE_1 logs "confirmed equivocation" within 10 minutes

  Scenario: Three validators go on while the fourth is down
    Given I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
    And 2 more transactions are final within 3 minutes
    When I kill NODE_4
    Then 2 more transactions are final within 3 minutes
    When I start NODE_4
    Then every node has every final transaction within 3 minutes

  Scenario: The chain goes on after a partition without a majority
    Given I keep sending transfer 1 times a second, and record /txhash of each answer as a transaction
    And 2 more transactions are final within 3 minutes
    When I partition the network into:
      | NODE_1, NODE_2  |
      | the other nodes |
    And the cluster runs for 5 seconds
    And I heal the network
    Then every node has every final transaction within 3 minutes
