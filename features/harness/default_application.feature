Feature: Scenarios that name no application use the default one

  In a suite for one application, scenarios need not name it: the command line, a variable or the
  settings file does.

  Scenario: The command line names the application
    Given the harness is called with "--app devchain"
    When I run the harness on this feature:
      """
      Feature: Blocks
        Scenario: A chain grows
          Given a cluster of 1 node
          Then node "NODE_1" is at height 1 in 20 seconds
      """
    Then the exit code is 0

  Scenario: An unknown application is rejected with the known ones
    Given the harness is called with "--app devchian"
    When I run the harness on this feature:
      """
      Feature: Blocks
        Scenario: A chain grows
          Given a cluster of 1 node
      """
    Then the exit code is 2
    And it prints "unknown application "
    And it prints "known applications: "
    And it prints "devchain"
