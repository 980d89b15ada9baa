Feature: Own certificates

  Scenario: Nodes and commands get them
    Given the application is "own-tls"
    And a cluster of 1 node
    When I send compare to NODE_1
