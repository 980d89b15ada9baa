Feature: An assertion records the nodes that it observed, and those that it left out

  Scenario: A stopped node is left out of claims about all nodes
    Given a cluster of 3 nodes
    And I stop NODE_3
    When I write 4 keys
    Then no acknowledged write is lost
    And the journal says "no acknowledged write is lost: 8 samples of NODE_1, NODE_2 over"
    And the journal says "s; left out: NODE_3 (stopped)"
    And 2 nodes are running
    And the journal says "2 nodes are running: 2 samples of NODE_1, NODE_2 over"

  Scenario: A write is evidence of the node that acknowledged it
    Given a cluster of 1 node
    And I write 3 keys
    Then writes are accepted within 30 seconds
    And the journal says "writes are accepted within 30 seconds: 1 sample of NODE_1 over"
