@smoke
Feature: Overrides of the configuration are checked before a run

  Scenario: An invalid override is found before anything starts
    When I run the harness on this feature:
      """
      Feature: A configuration that does not fit
        Scenario: An unknown path
          Given I have user config override "hartbeat_ms" as "100"
          And a cluster of 2 nodes
      """
    Then the exit code is 2
    And it prints "the nearest known path is"
    And it prints "nothing was started"
