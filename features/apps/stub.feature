Feature: A stand-in for an outside service on every backend

  Scenario: A stub responds as it was told, and keeps its record across a kill
    Given the application is "notifier"
    And a cluster of 1 node
    Then HOOK has received exactly 1 request for POST /events within 5 seconds
    And the answer has /body/event = started
    Given HOOK responds to POST /events with 503
    When I kill HOOK
    And I start HOOK
    And I send POST /events to HOOK, expecting 503
    And I restart NODE_1
    Then HOOK has received 5 or more requests for POST /events within 30 seconds
