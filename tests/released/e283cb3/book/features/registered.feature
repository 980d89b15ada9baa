Feature: Registered applications support the steps of their ports

  Scenario: openraft-kv
    Given the application is "openraft-kv"
    And a cluster of 1 node
    When I write 10 keys

  Scenario: own
    Given the application is "own"
    And a cluster of 1 node
    When I write 10 keys

  Scenario: etcd
    Given the application is "etcd"
    And a cluster of 1 node
    When I write 10 keys

  Scenario: fallback
    Given the application is "fallback"
    And a cluster of 1 node
    When I write 10 keys

  Scenario: devchain
    Given the application is "devchain"
    And a cluster of 1 node
    Then NODE_1 is at height 1 in 10 seconds

  Scenario: litecoin
    Given the application is "litecoin"
    And a cluster of 1 node
    Then NODE_1 is at height 1 in 10 seconds

  Scenario: logos
    Given the application is "logos"
    And a cluster of 1 node
    Then NODE_1 is at height 1 in 10 seconds
