Feature: An application file for etcd

  Scenario: A named request with a filter
    Given the application is "etcd"
    And a cluster of 1 node
    When I send members to the leader
    Then the answer has /0 = "NODE_1"
