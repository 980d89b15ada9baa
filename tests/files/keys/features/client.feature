Feature: Leaders and keys from a file

  Scenario: A write reaches a follower
    Given the application is "client"
    And a cluster of 2 nodes
    And the nodes agree on a leader within 60 seconds
    And 2 nodes have a vote within 60 seconds
    And writes are accepted within 60 seconds
    When I write "blue" to key "colour"
    Then a follower has caught up within 60 seconds
    And a follower follows the leader within 60 seconds
    And every node has every acknowledged write within 60 seconds
