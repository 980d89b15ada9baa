Feature: Declared errors and logs

  Scenario: Other responses and excluded files are data
    Given the application is "shop"
    And a cluster of 1 node
    When I send GET /last-failure to NODE_1
    And these lines are appended:
      | file name   | number |
      | records.txt | 1001   |
      | server.txt  | 1002   |
    Then NODE_1 logs ": 1002" within 60 seconds
    And no node has logged ": 1001"

  Scenario: No response is an error, and no file is a log
    Given the application is "quiet-shop"
    And a cluster of 1 node
    When I send GET /declined to NODE_1
    And these lines are appended:
      | file name  | number |
      | server.log | 1001   |
    Then no node has logged ": 1001"
