Feature: A node in several sources is one node

  The harness requests the identity of each node. Two entries with one identity are one node with all
  its origins, and a node cannot be managed and external by accident.

  Rule: Entries with one identity are merged

    Scenario: A node is listed under two names
      Given 3 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Two addresses
          Scenario: The same node by another name
            Given external nodes:
              | node  | url               |
              | ALPHA | env(THEIRS_1_URL) |
              | BETA  | env(THEIRS_2_URL) |
              | ALIAS | env(THEIRS_1_URL) |
            When the nodes are ready
            Then ALPHA and ALIAS are one node
        """
      Then the exit code is 0

    Scenario: Two nodes are not merged
      Given 2 foreign nodes
      When I run the harness on this feature:
        """
        Feature: Two nodes
          Scenario: Two names
            Given external nodes:
              | node  | url               |
              | ALPHA | env(THEIRS_1_URL) |
              | BETA  | env(THEIRS_2_URL) |
            When the nodes are ready
            Then ALPHA and BETA are one node
        """
      Then the exit code is 1
      And it prints "ALPHA and BETA are two nodes"

  Rule: A node that is both managed and external is rejected, unless it is adopted by name

    Background:
      Given the harness gets one port, whose URL is in the variable OUR_URL

    Scenario: A managed node is also listed as external
      When I run the harness on this feature:
        """
        Feature: Clash
          Scenario: Managed and external
            Given external nodes:
              | node   | url          |
              | THEIRS | env(OUR_URL) |
            And a cluster of 1 node
        """
      Then the exit code is 1
      And it prints "managed (local)"
      And it prints "Managed and external, line 3"
      And no resources of that run are left

    Scenario: An adopted node is owned under both names
      When I run the harness on this feature:
        """
        Feature: Adopted
          Scenario: The node is adopted
            Given external nodes:
              | node  | url          |
              | ALIAS | env(OUR_URL) |
            And ALIAS is adopted
            And a cluster of 1 node
            Then NODE_1 and ALIAS are one node
            And ALIAS is owned
            When I restart ALIAS
        """
      Then the exit code is 0
      And no resources of that run are left

  Rule: Nodes of two networks are rejected

    Scenario: Both values and both nodes are named
      Given 1 foreign node
      And 1 foreign node
      When I run the harness on this feature:
        """
        Feature: Two networks
          Scenario: A node of each
            Given external nodes:
              | node  | url               |
              | ALPHA | env(THEIRS_1_URL) |
              | BETA  | env(THEIRS_2_URL) |
            When the nodes are ready
            Then the nodes agree on a leader within 15 seconds
        """
      Then the exit code is 1
      And it prints 'network is "theirs-'
      And it prints '" on ALPHA and "theirs-'
      And it prints '" on BETA'
      And it does not print "agree on a leader: "
