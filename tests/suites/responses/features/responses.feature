Feature: Responses that look like errors

  Scenario: A command prints a list of errors
    Given the application is "server"
    And a cluster of 1 node
    Then "cat {{ app.dir }}/report.json" succeeds on every node within 30 seconds

  Scenario: The setup finds its bucket
    Given the application is "bucket"
    And a cluster of 1 node
    Then NODE_1 is running

  Scenario: A degraded node is ready
    Given the application is "degraded"
    And a cluster of 1 node
    Then NODE_1 is running

  Scenario: A probe expects an error code
    Given the application is "rpc"
    And a cluster of 1 node
    Then NODE_1 is running

  Scenario: Probes send no query
    Given the application is "endpoints"
    And a cluster of 1 node
    Then NODE_1 is running

  Scenario: A watch reads a field beside errors
    Given the application is "server"
    And a cluster of 1 node
    Then every node has type = leader within 30 seconds

  Scenario: Load gets a report
    Given the application is "server"
    And a cluster of 1 node
    When I keep sending GET /report 2 times a second
    And the cluster runs for 1 second

  Scenario: Load gets a page about maintenance
    Given the application is "server"
    And a cluster of 1 node
    When I keep sending GET /fleet 2 times a second
    And the cluster runs for 1 second

  Scenario: A request has nothing to do
    Given the application is "server"
    And a cluster of 1 node
    When I send DELETE /cache to NODE_1
    Then NODE_1 is running

  Scenario: A store has its own words for a missing key
    Given the application is "users"
    And a cluster of 1 node
    When I write "a" to key "k"
    And I delete key "k" on NODE_1
    Then key "k" reads nothing on NODE_1
