Feature: Generated certificates

  Scenario: Nodes and commands get them
    Given the application is "generated-tls"
    And a cluster of 1 node
    When I send export to NODE_1
