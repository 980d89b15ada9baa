Feature: Kinds

  Scenario: Initialisation, setup, roles, requests and an upgrade
    Given the application is "kinds"
    And a cluster of 1 primary and 1 standby nodes
    Then every standby node has logged "started as standby with id-NODE_1 id-NODE_2 and second"
    And "test -f {{ node.data }}/initialised -a -f {{ node.data }}/seeded" succeeds on every node within 30 seconds
    And "test -f {{ node.data }}/set-up" succeeds on NODE_1 within 30 seconds
    When I send echo to the writable node
    Then the answer has / = "a:cGxhaW4=:[1,true]"
    When I send echo to a standby node
    Then the answer contains "c3BlY2lhbA=="
    When I send script to NODE_1
    Then the answer is "hello"
    When I restart all standby nodes one after the other as "new"
    Then NODE_2 has logged "stopped by INT"
    And NODE_2 has status/kind = new within 30 seconds
