Feature: A chain from a file

  Scenario: Heights, finality, peers and mining
    Given the application is "mined"
    And a cluster of 1 node
    Then NODE_1 is online in 60 seconds
    And NODE_1 has at least 2 peers within 60 seconds
    When I mine 2 blocks on NODE_1
    Then NODE_1 is at height 5 in 60 seconds
    And all nodes share the same LIB at or above height 3 in 60 seconds
