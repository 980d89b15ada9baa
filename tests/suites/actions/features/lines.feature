Feature: Log claims after several actions

  Background:
    Given the application is "server"
    And a cluster of 1 node

  Scenario: Each row has its own line
    When these guests book and get a ticket:
      | guest |
      | ann   |
      | ben   |
      | cleo  |
    Then NODE_1 is running

  Scenario: The line comes from an earlier action
    When I send POST /bookings/ann to NODE_1
    Then the answer has /state = booked
    And I send GET /health to NODE_1
    And NODE_1 logs "ticket printed" within 30 seconds
