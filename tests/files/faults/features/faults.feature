Feature: Declared faults

  Scenario: Both kinds
    Given the application is "faults"
    And a cluster of 1 node
    When I inject maintenance on NODE_1
    And I run "ls {{ node.data }}" on NODE_1
    Then the answer is "maintenance"
    When I heal maintenance on NODE_1
    And I inject compaction on NODE_1
    And I run "ls {{ node.data }}" on NODE_1
    Then the answer is "compacted"
