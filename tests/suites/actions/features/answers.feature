Feature: The answer after a wait

  Scenario: Either response could be meant
    Given the application is "server"
    And a cluster of 1 node
    When I send POST /bookings/ann to NODE_1
    Then NODE_1 answers GET /health with 200 within 30 seconds
    And the answer has /state = booked
