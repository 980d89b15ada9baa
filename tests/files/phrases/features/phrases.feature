Feature: Own phrases

  Scenario: Phrases of the file
    Given the application is "queue"
    And a broker
    When I publish "one job; it's urgent"
    And NODE_1 crashes
    Then the queue has 1 message
    And NODE_1 has logged exactly 2 lines matching "started plain small red round"

  Scenario: A file that extends it
    Given the application is "variant"
    And a broker
    When I publish "one job" before "another job"
    Then the queue has 2 messages
    And the first message is "one job"
    And NODE_1 has logged exactly 1 line matching "started fancy small blue round"
