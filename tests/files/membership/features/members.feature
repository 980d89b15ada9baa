Feature: Membership

  Scenario: A new node replaces a follower
    Given the application is "members"
    And a cluster of 2 nodes
    And the nodes agree on a leader within 2 minutes
    When I start NODE_3
    And I add NODE_3 to the voters
    Then 3 nodes have a vote within 2 minutes
    When I remove NODE_2 from the voters
    Then 2 nodes have a vote within 2 minutes
    And NODE_1 is the leader
    When I restart NODE_3
    Then NODE_1 has logged exactly 1 line matching "started founder first"
    And NODE_3 has logged exactly 1 line matching "started joiner first"
    And NODE_3 has logged exactly 1 line matching "started joiner again"
