Feature: Load whose responses are not read

  Scenario: Six redirects
    Given the application is "server"
    And a cluster of 1 node
    When I keep sending GET /hops/6 2 times a second
    And the cluster runs for 1 second

  Scenario: Deep JSON
    Given the application is "server"
    And a cluster of 1 node
    When I keep sending GET /tree 2 times a second
    And the cluster runs for 1 second

  Scenario: A filter with an optional field
    Given the application is "server"
    And a cluster of 1 node
    When I keep sending order 2 times a second
    And the cluster runs for 1 second
