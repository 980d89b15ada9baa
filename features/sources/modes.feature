Feature: Managed, attached and external nodes

  The origin of a node decides which operations are allowed, but the phrases are the same. Each
  foreign node has its own address, as on a host of its own.

  Rule: Borrowed nodes are queried and written to like managed ones

    @smoke
    Scenario: External nodes only
      Given 3 foreign nodes
      And the foreign nodes are external nodes of this scenario
      When the nodes are ready
      Then the nodes agree on a leader within 15 seconds
      And THEIRS_1 is borrowed
      When I write 20 keys
      Then every node has every acknowledged write within 10 seconds
      And a linearizable read of every acknowledged key gives its value
      And the foreign nodes were not affected

    Scenario: A cluster in a listing
      Given 3 foreign nodes
      And the foreign nodes are attached through "static"
      When the nodes are ready
      Then the nodes agree on a leader within 15 seconds
      And THEIRS_3 is borrowed
      When I write 20 keys
      Then no acknowledged write is lost
      And the foreign nodes were not affected

    Scenario: Managed nodes only
      Given a cluster of 3 nodes
      Then NODE_1 is owned
      And the nodes agree on a leader within 15 seconds

  Rule: A managed node can join a foreign cluster

    Scenario: A managed node joins, votes, is restarted and leaves
      Given 3 foreign nodes
      And the foreign nodes are external nodes of this scenario
      And a cluster of 1 node
      Then NODE_1 is owned
      And THEIRS_1 is borrowed
      When I add NODE_1 to the voters
      Then 4 nodes have a vote within 15 seconds
      When I write 20 keys
      And I restart NODE_1
      Then NODE_1 has caught up within 15 seconds
      And no acknowledged write is lost
      And the foreign nodes were not affected
