Feature: The shop under random faults

  Scenario: Customers order while links fail
    Given the shop is open
    And it sells:
      | name | price |
      | tea  | 4     |
    And I log in
    And I keep sending POST /orders 5 times a second to the proxy node:
      """
      {"cart": "cart-{{ sequence }}", "product": "tea"}
      """
    When I inject random cuts for 15 seconds, including DB
    Then no cart was ordered twice
