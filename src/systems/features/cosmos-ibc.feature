# This feature needs the relayer Hermes. Run it with `trellis test ibc --apps ibc`.
# NODE_1 is the relayer. LEFT and RIGHT are two chains with one validator each.
@serial
Feature: Transfers between two chains

  Background:
    Given the application is "cosmos-relayer"
    And a cluster of 1 node
    And I send address to RIGHT
    And I record / of the answer as "receiver"

  Scenario: The relayer delivers a transfer
    When I send ibc_transfer to LEFT
    Then RIGHT has vouchers = 100 within 2 minutes
    And from now on, RIGHT has vouchers = 100
    And LEFT has pending = 0 within 2 minutes
    And LEFT has escrowed = 100
    And I record RIGHT height as "settled"
    And RIGHT reaches 10 blocks beyond recorded height "settled" in 60 seconds

  # At the first kill, a transfer has arrived, but its acknowledgement is usually still on the way.
  # The second transfer waits for that acknowledgement, because Hermes 1.13.2 looks only at the first pending transfer when it starts.
  Scenario: Each transfer arrives once although the relayer is killed
    When I send ibc_transfer to LEFT
    Then RIGHT has vouchers = 100 within 2 minutes
    When I kill NODE_1
    And I start NODE_1
    Then LEFT has pending = 0 within 2 minutes
    When I kill NODE_1
    And I send ibc_transfer to LEFT
    Then LEFT has escrowed = 200 within 60 seconds
    And for 5 seconds, RIGHT has vouchers = 100
    When I start NODE_1
    Then RIGHT has vouchers = 200 within 2 minutes
    And from now on, RIGHT has vouchers = 200
    And LEFT has pending = 0 within 2 minutes
    And LEFT has escrowed = 200
    And I record RIGHT height as "settled"
    And RIGHT reaches 10 blocks beyond recorded height "settled" in 60 seconds

  # The cut outlasts the 10 seconds for which Hermes waits for a response.
  Scenario: A transfer arrives once after a cut between the relayer and the receiving chain
    When I cut the link from NODE_1 to RIGHT
    And I send ibc_transfer to LEFT
    Then LEFT has escrowed = 100 within 60 seconds
    And for 15 seconds, RIGHT has vouchers = 0
    When I heal the network
    Then RIGHT has vouchers = 100 within 2 minutes
    And from now on, RIGHT has vouchers = 100
    And LEFT has pending = 0 within 2 minutes
    And LEFT has escrowed = 100
    And I record RIGHT height as "settled"
    And RIGHT reaches 10 blocks beyond recorded height "settled" in 60 seconds
