Feature: The number of nodes that must be ready

  Rule: All nodes must be ready unless the scenario allows fewer

    Background:
      Given 3 foreign nodes
      And THEIRS_3 is killed from outside

    Scenario: A dead foreign node is ignored if two nodes are enough
      Given the foreign nodes are external nodes of this scenario
      And nodes must be ready within 3 seconds
      And at least 2 nodes must be ready
      When the nodes are ready
      Then THEIRS_3 is unreachable
      And at least 2 nodes are ready within 30 seconds
      When I write 5 keys
      Then no acknowledged write is lost

  Rule: Foreign nodes do not replace managed ones

    Scenario: A minimum of managed nodes and of all nodes
      Given 3 foreign nodes
      And THEIRS_3 is killed from outside
      And the foreign nodes are external nodes of this scenario
      And nodes must be ready within 5 seconds
      And at least 1 managed node and 3 nodes in all must be ready
      And a cluster of 1 node
      Then NODE_1 is running
      And THEIRS_3 is unreachable
