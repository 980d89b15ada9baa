Feature: The shop

  Background:
    Given the shop is open
    And it sells:
      | name   | price |
      | coffee | 7     |
      | tea    | 4     |

  Scenario: The products are listed
    When I send GET /products to the proxy node
    Then the answer includes:
      """
      [{"name": "coffee"}, {"name": "tea", "price": 4}]
      """

  Scenario: Orders need a login
    When I send GET /orders to the proxy node, expecting 401
    And I log in
    And I send GET /orders to the proxy node
    Then the answer has status = 200

  Scenario: The worker ships an order
    Given I log in
    When I send POST /orders to the proxy node:
      """
      {"cart": "first", "product": "tea"}
      """
    And I record /id of the answer as "order"
    Then the proxy node answers GET /orders/{{ order }} with /status = shipped within 10 seconds

  Scenario: A declined payment places no order
    Given I log in
    And PAYMENTS responds to POST /charges with 402
    When I send POST /orders to the proxy node, expecting 402:
      """
      {"cart": "first", "product": "tea"}
      """
    Then PAYMENTS has received exactly 1 request for POST /charges within 1 second
    And the answer has /body/cart = first
    When I send GET /orders to the proxy node
    Then the answer has `length` = 0

  @faults
  Scenario: A crash of the database loses no order
    Given I log in
    And I keep sending POST /orders 10 times a second to the proxy node:
      """
      {"cart": "{{ uuid() }}", "product": "tea"}
      """
    When I kill DB
    And I start DB
    And I stop sending
    And I record `.answers | map({id, cart})` of the answer as "placed"
    And I send GET /orders to the proxy node
    Then the answer has `{{ placed }} - map({id, cart})` = []

  @faults @upgrade
  Scenario: An upgrade loses no request
    Given I keep sending GET /products 50 times a second to the proxy node
    When I restart all api nodes one after the other as "upgraded"
    Then every upgraded node answers GET /version with /version = 2 within 10 seconds
    And no request has failed

  @faults
  Scenario: A connected client misses no shipment during a rolling restart
    Given I log in
    And the proxy node answers shipments with /0/event = connected within 10 seconds
    And I keep sending POST /orders 10 times a second to the proxy node:
      """
      {"cart": "{{ uuid() }}", "product": "tea"}
      """
    And the proxy node answers shipments with /1/event = shipped within 10 seconds
    When I restart all api nodes one after the other
    And I stop sending
    And I record `.answers | map(.id)` of the answer as "placed"
    Then the proxy node answers shipments with `{{ placed }} - map(.data.id)` = [] within 20 seconds

  @faults
  Scenario: The reply of the database is lost
    Given I log in
    When I cut the link from DB to NODE_1
    And I begin sending POST /orders to NODE_1:
      """
      {"cart": "first", "product": "tea"}
      """
    Then NODE_1 logs "no reply from the database" within 10 seconds
    When I heal the link from DB to NODE_1
    Then the answer arrives within 20 seconds
    And no cart was ordered twice
