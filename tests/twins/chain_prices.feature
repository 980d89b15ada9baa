Feature: The claim about gas prices fails when it is false or unknown

  # fails with: expected 1 for execution and 2 for storage
  @false
  Scenario: The release has other prices
    Given the application is "dear-gas"
    And a cluster of 1 node
    Then gas prices on NODE_1 at the genesis block equal the genesis gas prices

  # fails with: no answer
  @silent
  Scenario: The node hangs
    Given the application is "devchain"
    And a cluster of 1 node
    When NODE_1 hangs
    Then gas prices on NODE_1 at the genesis block equal the genesis gas prices
