Feature: Scenarios without their program are skipped with a message

  Some applications need a program that must be installed. Without it, their scenarios are skipped,
  with the reason and the command that installs it. In CI, where skipped scenarios are easily
  overlooked, a missing program is an error before anything starts.

  Scenario: Scenarios without their program are skipped, and all others run
    Given the harness is called with "--missing skip"
    When I run the harness on this feature:
      """
      Feature: Partly skipped
        Scenario: The program is missing
          Given the application is "unavailable"
          And a cluster of 3 nodes
          Then 3 nodes are running
        Scenario: The program is installed
          Given a cluster of 1 node
          Then 1 node is running
      """
    Then the exit code is 0
    And it prints "skipped: 1 scenario, because trellis-no-such-program is not on this machine"
    And it prints "apt-get install trellis-no-such-package"
    And it prints "1 passed, 0 failed, 1 skipped"
    And its 1 processes have ended within 5 seconds
    And no resources of that run are left

  Scenario: A missing program is an error in CI
    Given the harness is called with "--missing fail"
    When I run the harness on this feature:
      """
      Feature: All or nothing
        Scenario: The program is missing
          Given the application is "unavailable"
          And a cluster of 3 nodes
        Scenario: The program is installed
          Given a cluster of 1 node
      """
    Then the exit code is 2
    And it prints "trellis-no-such-program is not on this machine"
    And it prints "self.feature:2"
    And it prints "apt-get install trellis-no-such-package"
    And it prints "nothing was started"

  Scenario: A skip does not hide a failure
    Given the harness is called with "--missing skip"
    When I run the harness on this feature:
      """
      Feature: One of each
        Background:
          Given a cluster of 1 node
        Rule: Three nodes
          Scenario: There is one
            Then 3 nodes are running
        Rule: Elsewhere
          Scenario: The program is missing
            Given the application is "unavailable"
      """
    Then the exit code is 1
    And it prints "0 passed, 1 failed, 1 skipped"
