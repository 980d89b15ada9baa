Feature: Slots follow the wall clock

  Scenario: devchain accepts blocks from the future, and stalls until their time
    Given the application is "devchain"
    And I start NODE_1
    # That is 144,000 slots of 25 ms.
    When the clock of NODE_1 is 1 hour ahead
    And I record NODE_1 height as "at the jump"
    Then NODE_1 reaches 3 blocks beyond recorded height "at the jump" in 30 seconds

    When I start NODE_2
    Then all nodes converged to within 0 blocks in 30 seconds
    When I stop NODE_1
    And the cluster runs for 1 second
    And I send GET /cryptarchia/info to NODE_2
    Then the answer has /cryptarchia_info/slot > 144000
    And I record /cryptarchia_info/height of the answer as "stalled"

    When the cluster runs for 3 seconds
    And I send GET /cryptarchia/info to NODE_2
    Then the answer has /cryptarchia_info/height = {{ stalled }}

    When I record NODE_2 height as "stalled"
    And the clock of NODE_2 is 2 hours ahead
    Then NODE_2 reaches 2 blocks beyond recorded height "stalled" in 30 seconds
