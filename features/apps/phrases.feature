Feature: Phrases that fit any system

  These scenarios cover the phrases about requests, values, commands and logs that no other feature uses.

  Scenario: Requests are sent once, and answers are compared
    Given the application is "etcd"
    And a cluster of 3 nodes
    Then every node answers GET /health with 200 within 10 seconds
    When I send GET /nowhere to NODE_1, expecting 404
    And I send POST /v3/kv/range to NODE_1, expecting 400:
      """
      {"key":
      """
    Then the answer has /code = 3
    When I send members to NODE_1
    Then the answer is, in any order:
      """
      ["NODE_3", "NODE_2", "NODE_1"]
      """
    Given requests carry these headers:
      | header        | value       |
      | Authorization | Bearer none |
    When I send POST /v3/kv/range to NODE_1, expecting 401:
      """
      {"key": "YQ=="}
      """

  Scenario: Values are compared between nodes, and over time
    Given the application is "etcd"
    And a cluster of 3 nodes
    Then every node has all of these within 10 seconds:
      | status/leader != "0"          |
      | status/version matching ^3    |
      | metric etcd_server_has_leader |
    And a majority of the nodes have metric etcd_server_has_leader = 1
    And for 1 second, no node has status/leader = "0"
    And status/header/revision adds up to 3 over all nodes within 10 seconds
    And status/header/revision differs by at most 0 between nodes within 10 seconds
    And metric promhttp_metric_handler_requests_total{code="200"} rises by 2 on every node within 10 seconds
    And every node has a different status/header/member_id within 10 seconds
    When I record status/header/member_id of NODE_1 as "id"
    Then exactly 1 node has status/header/member_id = {{ id }}
    And NODE_1 has status/header/member_id = {{ id }}

  Scenario: Logs are searched from the last action on, or as a whole
    Given the application is "mosquitto"
    And a cluster of 2 nodes
    When I run "mosquitto_sub -p {{ node.client.port }} -t nothing -C 1 -W 1" on NODE_1, expecting exit code 27
    Then NODE_1 logs "New connection" within 10 seconds
    When I restart NODE_2
    Then NODE_2 logs "terminating" within 10 seconds
    And every node has logged "running"
    And no node has logged "Traceback"
    And for 1 second, no node logs "terminating"

  Scenario: A recorded value is data, and a number keeps its digits
    Given the application is "etcd"
    And a cluster of 1 node
    When I run "printf 'name=%s\047s \042x\042 | a&b' {% raw %}'{{ 2 + 2 }}'{% endraw %}" on NODE_1
    And I record /name of the answer as "role"
    And I send POST /v3/auth/role/add to NODE_1:
      """
      {"name": "{#1} {{ role }}"}
      """
    And I send POST /v3/auth/role/list to NODE_1
    Then the answer has:
      | /roles/0 = "{#1} {{ role }}"                             |
      | /roles/0 containing "{% raw %}{{ 2 + 2 }}{% endraw %}'s" |
    When I run "printf %s '{{ role }}'" on NODE_1
    Then the answer has / = {{ role }}
    When I run "echo 340282366920938463463374607431768211455" on NODE_1
    And I record / of the answer as "amount"
    And I run "echo [{{ amount }}]" on NODE_1
    Then the answer has /0 > 340282366920938463463374607431768211454
    And the answer has /0 != 340282366920938463463374607431768211454
    And the answer is:
      """
      [{{ amount }}]
      """
