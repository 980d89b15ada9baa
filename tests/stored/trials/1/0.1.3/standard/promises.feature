# Search it with: trellis explore FILE --all
Feature: What promising promises

  Background:
    Given the application is "promising"

  @crash-points
  Scenario: Crash points
    Given a cluster of 1 node
    And I keep writing, and overwrite every second key
    And I write 10 times, for at most 30 seconds
    When I inject random kills for 5 seconds
    And I write 10 times, for at most 30 seconds
    Then no acknowledged write is lost

  @spare-majority
  Scenario: Random faults
    Given a cluster of 1 node
    And I keep writing, and overwrite every second key
    And I write 10 times, for at most 30 seconds
    When I inject random kills for 20 seconds
    And I write 10 times, for at most 30 seconds
    Then no acknowledged write is lost
