Feature: A crate with a step of its own

  Scenario: A restarted node follows the chain
    Given the application is "devchain"
    And a cluster of 2 nodes
    When I restart NODE_2
    Then NODE_2 was started 2 times
    And all nodes have at least 3 blocks and converged to within 1 blocks in 60 seconds

  Scenario: An own step reads the comparison with the public chain
    Given the application is "devchain"
    And a local public chain of 2 nodes with 3 blocks
    And a cluster of 1 node
    Then the public chain reaches height 6
