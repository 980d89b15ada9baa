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
