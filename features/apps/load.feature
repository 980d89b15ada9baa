Feature: Requests at a constant rate

  Scenario: Most requests are answered while a node restarts
    Given the application is "etcd"
    And a cluster of 3 nodes
    When I keep sending GET /health 20 times a second
    And I restart NODE_2
    And the cluster runs for 2 seconds
    Then the slowest of 50 % of answers took less than 5 seconds
