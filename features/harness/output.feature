Feature: Log steps search the output of a node as a terminal shows it

  Background:
    Given the harness finds the file "trellis.toml":
      """
      [run]
      apps = "apps"
      """

  Scenario: Colour codes neither hide a text nor delay readiness
    Given the harness finds the file "apps/colours.toml":
      """
      program = "sh"
      args = ["-c", 'printf "\033[33mWARN\033[0m disk slow\n"; exec sleep 1000']
      ready = ["log WARN disk"]
      """
    When I run the harness on this feature:
      """
      Feature: Colours
        Background:
          Given the application is "colours"
          And a cluster of 1 node
        Scenario: Present
          Then NODE_1 has logged "WARN disk slow"
        Scenario: Absent
          Then no node has logged "WARN disk slow"
      """
    Then it prints "1 passed, 1 failed"
    And it prints "NODE_1 logged"

  Scenario: The marker of a restart is not output, and does not continue a line
    Given the harness finds the file "apps/once.toml":
      """
      program = "sh"
      args = ["-c", "[ -e seen ] || printf up; touch seen; printf .; exec sleep 1000"]
      ready = ["log ."]
      """
    When I run the harness on this feature:
      """
      Feature: Markers
        Scenario: A restart
          Given the application is "once"
          And a cluster of 1 node
          When I restart NODE_1
          Then no node has logged "start"
          And NODE_1 has logged "up."
      """
    Then the exit code is 0

  Scenario: A removed log does not show that a text is absent
    Given the harness finds the file "apps/tidy.toml":
      """
      program = "sh"
      args = ["-c", 'log=$(readlink /proc/$$/fd/1); cd "$(dirname "$log")"; trap "rm node.log; exit" TERM; echo lost; sleep 1000 & wait']
      ready = ["log lost"]
      """
    When I run the harness on this feature:
      """
      Feature: Removed
        Scenario: Absent
          Given the application is "tidy"
          And a cluster of 1 node
          When I stop NODE_1
          Then no node has logged "lost"
      """
    Then the exit code is 1
    And it prints "unknown for NODE_1: cannot read its log"

  Scenario: Python is told not to buffer its output
    Given the harness finds the file "apps/variables.toml":
      """
      program = "sh"
      args = ["-c", "echo unbuffered=$PYTHONUNBUFFERED.; exec sleep 1000"]
      ready = ["log unbuffered="]
      """
    When I run the harness on this feature:
      """
      Feature: Buffers
        Scenario: The variable
          Given the application is "variables"
          And a cluster of 1 node
          Then NODE_1 has logged "unbuffered=1."
      """
    Then the exit code is 0
