Feature: A node keeps its final blocks

  Background:
    Given the application is "ethereum"

  Scenario: A reorg replaces only the newest blocks
    Given a cluster of 1 node
    When I mine 10 blocks on NODE_1
    Then all nodes share the same LIB at or above height 6 in 10 seconds
    When I record the tip of NODE_1 as "old"
    And I record the LIB of NODE_1 as "final"
    And I send rpc anvil_reorg [3, []] to NODE_1
    Then NODE_1 leaves the recorded block "old" in a reorg of at least 3 blocks in 10 seconds
    When I restart NODE_1
    Then NODE_1 has the recorded block "final" on its chain in 10 seconds
