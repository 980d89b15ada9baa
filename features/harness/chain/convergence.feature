Feature: A claim about a chain prints its evidence

  Background:
    Given the application is "devchain"

  Scenario: The evidence names the nodes that answered, and those that do not count
    Given the harness is called with "-v"
    When I run the harness on this feature:
      """
      Feature: Evidence
        Scenario: One node is stopped
          Given the application is "devchain"
          And a cluster of 3 nodes
          When I stop NODE_3
          Then I wait for all nodes to be responsive in 30 seconds
          And NODE_2 has its LIB at or above height 0
      """
    Then the exit code is 0
    And it prints "evidence: 2 samples of NODE_1, NODE_2 over"
    And it prints "left out: NODE_3 (stopped)"
    And it prints "evidence: 1 sample of NODE_2 over"
