Feature: Stubs

  Background:
    Given the application is "stub"
    And a cluster of 1 node
    And I send POST /charges to NODE_1

  Scenario Outline: The requests that a stub has received
    Given <claim> within 100 ms
    When <change>
    Then <claim> within 1 second

    # fails with: it has received 2
    @false
    Examples:
      | claim                                                   | change                         |
      | NODE_1 has received exactly 1 request for POST /charges | I send POST /charges to NODE_1 |

    @silent
    Examples:
      | claim                                                   | change       |
      | NODE_1 has received exactly 1 request for POST /charges | NODE_1 hangs |

  # fails with: having /query/mode = live; it has received 1
  @false
  Scenario: A request meets the condition of a count
    Given NODE_1 has received exactly 0 requests for POST /** having /query/mode = live within 100 ms
    When I send POST /charges/7?mode=live to NODE_1
    Then NODE_1 has received exactly 0 requests for POST /** having /query/mode = live within 1 second
