Feature: Chains with times

  Scenario Outline: The blocks of <application> are read
    Given the application is "<application>"
    And a cluster of 1 node
    Then NODE_1 is at height 3 in 60 seconds

    Examples:
      | application  |
      | timed        |
      | steady-chain |
