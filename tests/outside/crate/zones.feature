Feature: Zones
  Scenario: The SDK and the shipped steps share nodes, wallets and transactions
    Given the application is "devchain"
    And I start nodes with zones:
      | node   | account | wallet | peers  | zone  |
      | NODE_1 | 1       | ALICE  |        | chess |
      | NODE_2 | 2       | BOB    | NODE_1 | poker |
    When zone "chess" publishes "e4"
    And zone "chess" relays 500 LGO from "ALICE" to "BOB" as "prize"
    Then transaction "poker" is included on NODE_1 in 60 seconds
    And transaction "e4" is finalized on NODE_2 in 60 seconds
    And NODE_2 has the message "e4" of zone "chess" within 60 seconds
    And wallet "BOB" has exactly 3490 LGO in 60 seconds
