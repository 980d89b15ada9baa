Feature: Twins of the phrases about transactions and logs

  Background:
    Given the application is "puppet-lists"
    And a cluster of 1 node

  Rule: Transactions

    Background:
      Given 4 clients keep running transactions on 4 keys
      And the transactions are strictly serializable
      And no acknowledged write is lost

    # fails with: <error>
    @false
    Scenario Outline: The node changes its lists
      When I send POST <change> to NODE_1
      Then <claim>

      Examples:
        | change  | claim                               | error                 |
        | /double | the transactions are read committed | shows a doubled write |
        | /double | the history shows write skew        | does not show         |

    # fails with: too little evidence
    @silent
    Scenario: The node hangs
      When NODE_1 hangs
      Then the transactions are serializable

  Rule: Logs

    Background:
      Given 2 clients keep sending to and polling 1 log
      And the logs are consistent
      And no message is doubled

    # fails with: <error>
    @false
    Scenario Outline: The node changes its log
      When I send POST <change> to NODE_1
      Then <claim>

      Examples:
        | change  | claim                   | error                   |
        | /forget | the logs are consistent | shows diverging offsets |
        | /double | no message is doubled   | shows a doubled write   |

    # fails with: too little evidence
    @silent
    Scenario Outline: The node hangs
      When NODE_1 hangs
      Then <claim>

      Examples:
        | claim                   |
        | the logs are consistent |
        | no message is doubled   |
