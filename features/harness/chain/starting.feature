Feature: The start of chain nodes is checked and reported

  Background:
    Given the application is "devchain"

  Rule: Joining takes the configured time

    Scenario: Joining too early and too late are both errors
      When I run the harness on this feature:
        """
        Feature: Timed
          Background:
            Given the application is "devchain"
            And I have a cluster with capacity of 1 nodes

          Scenario: Too soon
            When I start node "NODE_1" to be ready between 25 and 30 seconds

          Scenario: Too late
            Given the cluster uses prolonged bootstrap period of 60 seconds
            When I start node "NODE_1" to be ready between 0 and 3 seconds
        """
      Then the exit code is 1
      And it prints "which is less than 25s"
      And it prints "for NODE_1 to be online"

  Rule: A start in the background is checked too

    Scenario: The node must go online if the scenario requires that
      When I run the harness on this feature:
        """
        Feature: Online
          Background:
            Given the application is "devchain"
            And the cluster uses prolonged bootstrap period of 600 seconds

          Scenario: The first node
            Given I have a cluster with capacity of 1 nodes
            And all peers must be mode online after startup in 1 seconds
            When I immediate start NODE_1

          Scenario: A later node
            Given a cluster of 1 node
            And all peers must be mode online after startup in 1 seconds
            When I immediate start NODE_2
            Then I wait for all nodes to be responsive in 30 seconds
        """
      Then it prints "0 passed, 2 failed"
      And it prints "✔  Then I wait for all nodes to be responsive"
      And it prints "waited 1s for NODE_1 to be online"
      And it prints "waited 1s for NODE_2 to be online"

    Scenario: A start that fails ends the wait for all nodes
      When I run the harness on this feature:
        """
        Feature: Background
          Scenario: The second node exits
            Given the application is "devchain"
            And node "NODE_2" has user config override "http_listen" as "nowhere"
            And a cluster of 1 node
            When I immediate start NODE_2
            Then I wait for all nodes to be responsive in 600 seconds
        """
      Then the exit code is 1
      And it prints "could not start NODE_2"
      And it does not print "✔  Then I wait"

    Scenario: It does not pass after Ctrl-C
      When I run the harness on this feature:
        """
        Feature: Interrupted
          Scenario: A start after the signal
            Given the application is "devchain"
            And a cluster of 1 node
            When this run is interrupted
            And I immediate start NODE_2
        """
      Then the exit code is 130
      And it prints "✔  When this run is interrupted"
      And it does not print "✔  And I immediate start NODE_2"

  Rule: Nodes connect to their configured peers

    Scenario: Changes of peers are among the events
      When I run the harness on this feature:
        """
        Feature: Peers
          Scenario: Split and joined
            Given the application is "devchain"
            And a cluster of 2 nodes
            When these nodes and the others refuse each other as peers:
              | node_name |
              | NODE_2    |
            And all nodes accept each other as peers again
            And I connect NODE_1 to NODE_2 at runtime
            Then NODE_1 is exactly at height 100000
        """
      Then it prints "split NODE_1: refuses NODE_2 as peers"
      And it prints "split NODE_2: refuses NODE_1 as peers"
      And it prints "rejoin NODE_2: accepts all peers"
      And it prints "connect NODE_1: to NODE_2"

  Rule: The genesis can be configured

    Scenario: An unknown value of the genesis is rejected
      When I run the harness on this feature:
        """
        Feature: Overrides
          Scenario: A typo
            Given the application is "devchain"
            And I have deployment config override "securty_parameter" as "2"
            And a cluster of 1 node
        """
      Then the exit code is 2
      And it prints "security_parameter"
      And it prints "nothing was started"
