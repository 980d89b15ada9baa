Feature: Starts

  Scenario: A request follows each start
    Given the application is "shop"
    And a cluster of 1 node
    When I restart NODE_1
    Then NODE_1 logs "unsealed with stock" within 60 seconds

  Scenario: An upgrade migrates files and data
    Given the application is "versions"
    And a cluster of 1 old node
    Then NODE_1 has logged "level info, owner alice"
    When I restart NODE_1 as new
    Then NODE_1 has logged "format two"
    And NODE_1 has logged "converted"

  Scenario: A dependency has a kind
    Given the application is "worker"
    And a cluster of 1 node
    Then DB has logged "level debug"
