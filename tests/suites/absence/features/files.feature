Feature: Files that look like logs

  Scenario: The stored output of a job has a traceback
    Given the application is "server"
    And a cluster of 1 node
    When I send POST /builds to NODE_1
    Then the answer has /state = stored

  Scenario: A caught exception is written to a file
    Given the application is "server"
    And a cluster of 1 node
    When I send POST /prices to NODE_1
    Then the answer has /state = stored

  Scenario: A dated record has a forbidden word
    Given the application is "server"
    And a cluster of 1 node
    When I send POST /invoices to NODE_1
    Then no node has logged "error"

  Scenario: A compressed segment is in the folder log
    Given the application is "alarmed"
    And a cluster of 1 node
    When I send POST /segments to NODE_1
    Then the answer has /state = stored
