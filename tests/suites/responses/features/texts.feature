Feature: Plain responses and arguments

  Background:
    Given the application is "tokens"
    And a cluster of 1 node

  Scenario: A token is not logged
    When I run "echo dG9rZW4=" on NODE_1
    And I record / of the answer as "token"
    Then no node has logged "{{ token }}"

  Scenario: Lines are fields
    When I run "printf 'role:master\nslaves:2\n'" on NODE_1
    And I record / of the answer as "info"
    Then the answer has /role = {{ info.role }}
    And the answer has `has("slaves")`
    And the answer has `keys | length` = 2
    And the answer includes:
      """
      {"slaves": 2}
      """

  Scenario: A phrase uses an argument and a recorded value
    When I run "echo 7" on NODE_1
    And I record / of the answer as "user"
    And I greet "ann"
    Then the answer is "ann has 7"

  Scenario: A password from a variable is wrong
    When these passwords are wrong:
      | password  |
      | env(PATH) |
