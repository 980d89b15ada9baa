Feature: Invariants are checked on every poll

  Scenario: A leader is lost while the scenario waits for something else
    Given the harness needs the program "etcd" from the package "etcd-server"
    When I run the harness on this feature:
      """
      Feature: Always
        Scenario: The leader is lost
          Given the application is "etcd"
          And a cluster of 3 nodes
          And from now on, every node has metric etcd_server_has_leader = 1
          When I kill NODE_2
          And I kill NODE_3
          Then every node has status/header/revision = "1000" within 60 seconds
      """
    Then the exit code is 1
    And it prints "etcd_server_has_leader is 0"
    And it prints "while this step was running:"

  Scenario: Mistakes are found before anything starts
    When I run the harness on this feature:
      """
      Feature: Mistakes
        Scenario: In values
          Given the application is "etcd"
          And a cluster of 3 nodes
          Then every node has status/leader = {{ leader }}
          And every node has stats/leader = 1
          When I send login to NODE_1
          Then every node has status/leader > many
          And no node has status/leader within 5 seconds
      """
    Then the exit code is 2
    And it prints "did you mean status?"
    And it prints "many is not a number"
    And it prints "would pass at once"
    And it prints "unknown recorded value"
    And it prints "does not name a request"

  Scenario: An invariant is checked after the last step, and must have held once
    Given the harness needs the program "etcd" from the package "etcd-server"
    When I run the harness on this feature:
      """
      Feature: Invariants
        Background:
          Given the application is "etcd"
          And a cluster of 1 node
        Scenario: The last step breaches it
          Given from now on, every node has status/header/revision < 2
          When I send POST /v3/kv/put to NODE_1:
            ```
            {"key": "YQ==", "value": "Yg=="}
            ```
        Scenario: No node has the value
          Given from now on, status/misspelt never falls on any node
      """
    Then the exit code is 1
    And it prints "0 passed, 2 failed"
