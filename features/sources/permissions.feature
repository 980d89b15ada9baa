Feature: Borrowed nodes are not changed

  Features can query borrowed nodes and submit to them. Other operations are rejected before anything
  is started, unless the feature allows them by node name and the provider of the node supports them.

  Rule: A step that would change a borrowed node is rejected before the run

    Scenario: Operations on all nodes apply to managed nodes only
      Given 2 foreign nodes
      And the foreign nodes are external nodes of this scenario
      And a cluster of 1 node
      When I restart all nodes
      And I stop all nodes
      And I start the stopped nodes
      Then NODE_1 is running
      And the foreign nodes were not affected

  Rule: An opt-in allows an operation and is recorded

    Scenario: A borrowed node is paused and resumed after an opt-in
      Given 3 foreign nodes
      And the foreign nodes are attached through "signals"
      And THEIRS_2 may be paused and resumed although it is borrowed
      When the nodes are ready
      And I pause THEIRS_2
      Then THEIRS_2 is paused
      And the journal says "opted in by the feature: pause THEIRS_2, which is borrowed"
      When I resume THEIRS_2
      Then every node answers within 15 seconds
      And the foreign nodes were not affected
