Feature: Faults apply to UDP, and to each direction by itself

  Each node sends its name to all others, and reports the nodes that it heard in the last second.

  Background:
    Given the application is "gossip"
    And a cluster of 3 nodes
    And every node has heard/count = 2 within 20 seconds

  Scenario: A cut in one direction
    When I cut the link from NODE_1 to NODE_2
    Then NODE_2 has heard/names = "NODE_3" within 20 seconds
    And NODE_1 has heard/count = 2 within 20 seconds
    When I heal the network
    Then every node has heard/count = 2 within 20 seconds

  Scenario: A node in two groups is a bridge
    When I partition the network into:
      | NODE_1, NODE_2 |
      | NODE_2, NODE_3 |
    Then exactly 2 nodes have heard/names = "NODE_2" within 20 seconds
    And NODE_2 has heard/count = 2 within 20 seconds
