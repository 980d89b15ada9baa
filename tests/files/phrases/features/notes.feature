Feature: Requests

  Scenario: Own phrases with a doc string and a table
    Given the application is "notes"
    And a cluster of 1 node
    When I post the note:
      """
      {"title": "first"}
      """
    Then the note has:
      | /title = first |

  Scenario: A sequence
    Given the application is "notes"
    And a cluster of 1 node
    When I send numbered to NODE_1
    Then the answer has:
      | /number >= 1 |
