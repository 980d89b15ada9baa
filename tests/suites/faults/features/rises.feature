Feature: A rise after random faults

  Scenario: The node starts once more after the faults
    Given the application is "starts"
    And a cluster of 1 node
    When I inject random kills for 3 seconds, only on NODE_1
    And I restart NODE_1
    Then starts rises by 1 on NODE_1 within 5 seconds
