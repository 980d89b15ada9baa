Feature: Claims about wallets and transactions fail when they are false or unknown

  Background:
    Given the application is "devchain"
    And I have deployment config override "block_time_ms" as "100"
    And the cluster uses cryptarchia security parameter 2
    And we have a sponsored genesis fee account with 5 tokens of 1000 value each
    And the genesis block has the following wallet resources:
      | account_index | token_count | token_amount |
      | 1             | 2           | 500          |

  Rule: One payment is final, and another one was not submitted

    Background:
      Given I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | ALICE       |              |
        | NODE_1    | 2             | BOB         |              |
      And I submit funded transfer transaction "paid" of 100 LGO from wallet "ALICE" to wallet "BOB"
      And I prepare transfer transaction "kept" of 100 LGO from wallet "ALICE" to wallet "BOB"
      And wallet "ALICE" has all submitted transactions settled in 30 seconds

    # fails with: BOB: 100 LGO in 1 outputs, 0 encumbered
    @false
    Scenario Outline: The balance refutes that <claim>
      Then <claim>

      Examples:
        | claim                                                              |
        | wallet "BOB" has 0 or less outputs in 1 seconds                    |
        | wallet "BOB" has 101 or more LGO in 1 seconds                      |
        | wallet "BOB" has exactly 1 outputs and 99 or less LGO in 1 seconds |
        | wallet "BOB" has exactly 2 outputs and 100 LGO in 1 seconds        |
        | wallet "BOB" has 1 or more encumbered outputs in 1 seconds         |
        | I verify each wallet has minimum 2 outputs "on-chain" in 1 seconds |

    # fails with: waited 1s for 1 transactions to be final on NODE_1
    @false
    Scenario: One of the transactions is not final
      Then all transactions with prefix "ke" are finalized on NODE_1 in 1 seconds

    # fails with: waited 1s for "kept" to be final on NODE_1
    @false
    Scenario: The transaction is not final
      Then transaction "kept" is finalized on NODE_1 in 1 seconds

    # fails with: NODE_1 accepted "paid"
    @false
    Scenario: The node has refused only another transaction
      When I submit a stateless-invalid transfer transaction "empty" to NODE_1
      Then transaction "paid" is rejected during preverification

    # fails with: BOB to have 100 LGO less its fee of 10
    @false
    Scenario: The wallet has lost more than the fee
      When I submit an exactly funded self-transfer from wallet "BOB" via NODE_1 as "own"
      And I send 1 transactions of 1 LGO each from wallet "BOB" to wallet "ALICE"
      And wallet "BOB" has exactly 89 LGO in 30 seconds
      Then wallet "BOB" is debited exactly the fee of transaction "own" in 1 seconds

    # fails with: NODE_1: no answer
    @silent
    Scenario: An earlier answer does not show the debit
      When I submit an exactly funded self-transfer from wallet "BOB" via NODE_1 as "own"
      And wallet "BOB" has exactly 90 LGO in 30 seconds
      And NODE_1 hangs
      Then wallet "BOB" is debited exactly the fee of transaction "own" in 2 seconds

    # fails with: waited 1s for NODE_1 to be at height 100000
    @false
    Scenario: The node is not that high
      Then NODE_1 alone reaches height 100000 in 1 seconds

    # fails with: waited 1s for "kept" to be in a block
    @false
    Scenario: The transaction is in no block
      Then transaction "kept" is included on NODE_1 in 1 seconds

    # fails with: "paid" to be in the mempools: it is in a final block of NODE_1
    @false
    Scenario: The transaction has left the mempool
      Then transaction "paid" is pending in mempool of nodes in 30 seconds:
        | node_name |
        | NODE_1    |

    # fails with: "paid" staying out of all chains did not last
    @false
    Scenario Outline: A block refutes that <claim>
      Then <claim>

      Examples:
        | claim                                                         |
        | transaction "paid" is not included in 30 seconds              |
        | transaction "paid" is not included for 2 blocks in 30 seconds |

    # fails with: all submitted transactions are in blocks
    @false
    Scenario: The sponsor has paid for a transaction that no wallet submitted
      When I try to submit invalid transaction "kept" to NODE_1
      And transaction "kept" is included on NODE_1 in 30 seconds
      Then tracked wallet fees equal sponsored fee account spent fees

    # fails with: NODE_1: no answer
    @silent
    Scenario Outline: Earlier answers do not show that <claim>
      When NODE_1 hangs
      Then <claim>

      Examples:
        | claim                                                               |
        | wallet "BOB" has 1 or less outputs in 2 seconds                     |
        | wallet "BOB" has 100 or less LGO in 2 seconds                       |
        | wallet "BOB" has 0 or more outputs and 0 or more LGO in 2 seconds   |
        | wallet "BOB" has exactly 1 outputs and 100 LGO in 2 seconds         |
        | wallet "BOB" has exactly 0 encumbered outputs in 2 seconds          |
        | I verify each wallet has minimum 0 outputs "available" in 2 seconds |
        | wallet "ALICE" has all submitted transactions included in 2 seconds |
        | wallet "ALICE" has all submitted transactions settled in 2 seconds  |
        | wallet "ALICE" has all submitted transactions finalized in 2 s      |
        | transaction "paid" is included on NODE_1 in 2 seconds               |
        | transaction "paid" is finalized on NODE_1 in 2 seconds              |
        | tracked wallet fees equal sponsored fee account spent fees          |
        | all transactions with prefix "paid" are finalized on NODE_1 in 2 s  |
        | NODE_1 alone reaches height 1 in 2 seconds                          |

  Rule: A payment stays in the mempool

    Background:
      Given I have user config override "leads" as "false"
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | ALICE       |              |
      And I submit funded transfer transaction "stuck" of 100 LGO from wallet "ALICE" to wallet "ALICE"
      And transaction "stuck" is pending in mempool of nodes in 30 seconds:
        | node_name |
        | NODE_1    |

    # fails with: waited 1s for
    @false
    Scenario Outline: Without a block it is not true that <claim>
      Then <claim>

      Examples:
        | claim                                                                   |
        | wallet "ALICE" has all submitted transactions included in 1 seconds     |
        | wallet "ALICE" has all submitted transactions settled in 1 seconds      |
        | wallet "ALICE" has all submitted transactions finalized in 1 s          |
        | transaction "stuck" is not pending in mempool of all nodes in 1 seconds |

    # fails with: waited 1s for "late" to be in the mempools
    @false
    Scenario: A listing at the submission counts only for the next step
      When I submit funded transfer transaction "late" of 100 LGO from wallet "ALICE" to wallet "ALICE"
      And I restart NODE_1
      Then transaction "late" is pending in mempool of nodes in 1 seconds:
        | node_name |
        | NODE_1    |

    # fails with: "stuck" staying out of all mempools did not last
    @false
    Scenario: The transaction is in a mempool
      Then transaction "stuck" remains not pending in mempool of all nodes for 1 blocks in 30 seconds

    # fails with: NODE_1: no answer
    @silent
    Scenario: The last mempool of a silent node does not count
      When NODE_1 hangs
      Then transaction "stuck" is pending in mempool of nodes in 2 seconds:
        | node_name |
        | NODE_1    |

  Rule: One of two nodes is silent

    Background:
      Given node "NODE_2" has user config override "leads" as "false"
      And I start nodes with wallet resources:
        | node_name | account_index | wallet_name | connected_to |
        | NODE_1    | 1             | ALICE       |              |
        | NODE_2    |               |             | NODE_1       |
      And I prepare transfer transaction "kept" of 100 LGO from wallet "ALICE" to wallet "ALICE"
      And all nodes have at least 1 blocks and converged to within 2 blocks in 30 seconds
      And NODE_2 hangs

    # fails with: NODE_2: no answer
    @silent
    Scenario Outline: The other node does not show that <claim>
      Then <claim>

      Examples:
        | claim                                                                                    |
        | transaction "kept" is not included in 1 seconds                                          |
        | transaction "kept" is not included for 0 blocks in 2 seconds                             |
        | transaction "kept" is not pending in mempool of all nodes in 2 seconds                   |
        | transaction "kept" remains not pending in mempool of all nodes for 0 blocks in 2 seconds |

    # fails with: (the limit is 10s): no usable answer from NODE_2
    @silent
    Scenario: A long gap fails before the deadline, since a later answer could not fill it
      Then transaction "kept" remains not pending in mempool of all nodes for 2 blocks in 60 seconds
