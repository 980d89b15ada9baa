Feature: Twins of the phrases about values, requests, commands, logs and load

  Both nodes begin as followers at height 5.

  Background:
    Given the application is "puppet"
    And a cluster of 2 nodes

  Rule: Claims with a deadline

    @false
    Scenario Outline: A change makes the claim false
      Given <claim> within 30 seconds
      When I send GET /set/<change> to NODE_2
      Then <claim> within 1 second

      Examples:
        | claim                                           | change      |
        | every node has state/height = 5                 | height/4    |
        | the nodes agree on state/height                 | height/4    |
        | every node has a different state/name           | name/NODE_1 |
        | state/height differs by at most 1 between nodes | height/7    |
        | state/height adds up to 10 over all nodes       | height/6    |

    @false
    Scenario Outline: A similar claim is false
      Given <true> within 30 seconds
      Then <false> within 1 second

      Examples:
        | true                                                                 | false                                                                  |
        | clock/ms rises by 1 on every node                                    | state/height rises by 1 on every node                                  |
        | clock/ms rises by 1 on every node                                    | clock/ms rises by exactly 1 on every node                              |
        | every node answers GET /state with 200                               | every node answers GET /missing with 200                               |
        | "puppet --ask {{ node.http.address }} /state" succeeds on every node | "puppet --ask {{ node.http.address }} /missing" succeeds on every node |

    # fails with: no usable answer from NODE_2
    @silent
    Scenario Outline: One node hangs
      Given <claim> within 30 seconds
      When NODE_2 hangs
      Then <claim> within 2 seconds

      Examples:
        | claim                                                                |
        | every node has state/height = 5                                      |
        | the nodes agree on state/height                                      |
        | every node has a different state/name                                |
        | state/height differs by at most 1 between nodes                      |
        | state/height adds up to 10 over all nodes                            |
        | clock/ms rises by 1 on every node                                    |
        | every node answers GET /state with 200                               |
        | "puppet --ask {{ node.http.address }} /state" succeeds on every node |

    # fails with: no usable answer from NODE_2
    @silent
    Scenario: A node that hangs shows no exact rise
      When I send GET /set/height/6 to NODE_1
      And I send GET /set/height/6 to NODE_2
      Then state/height rises by exactly 1 on every node within 10 seconds
      When I send GET /set/height/7 to NODE_1
      And NODE_2 hangs
      Then state/height rises by exactly 1 on every node within 2 seconds

    Scenario Outline: One of several conditions is not met
      Given every node has all of these within 30 seconds:
        | state/height = 5      |
        | state/role = follower |
      When <fault>
      Then every node has all of these within 2 seconds:
        | state/height = 5      |
        | state/role = follower |

      @false
      Examples:
        | fault                                 |
        | I send GET /set/role/leader to NODE_2 |

      @silent
      Examples:
        | fault        |
        | NODE_2 hangs |

  Rule: Claims about now, and about a period

    Scenario Outline: The claim was true before
      Given <claim>
      When <fault>
      Then <claim>

      @false
      Examples:
        | claim                                | fault                                 |
        | every node has state/role = follower | I send GET /set/role/leader to NODE_2 |
        | no node has state/role = leader      | I send GET /set/role/leader to NODE_2 |

      @false @inconclusive
      Examples:
        | claim                        | fault                                 |
        | no node has state/height > 9 | I send GET /set/height/high to NODE_2 |

      @silent
      Examples:
        | claim                                | fault          |
        | every node has state/role = follower | NODE_2 hangs   |
        | no node has state/role = leader      | NODE_2 hangs   |
        | at most 1 node has state/height > 9  | all nodes hang |

    Scenario Outline: A period
      Given no node has state/role = leader
      When <fault>
      Then for 2 seconds, no node has state/role = leader

      @false
      Examples:
        | fault                                 |
        | I send GET /set/role/leader to NODE_2 |

      @silent
      Examples:
        | fault        |
        | NODE_2 hangs |

    Scenario Outline: The last step breaks an invariant
      Given from now on, <claim>
      When <fault>

      @false
      Examples:
        | claim                                | fault                                 |
        | no node has state/role = leader      | I send GET /set/role/leader to NODE_2 |
        | state/height never falls on any node | I send GET /set/height/4 to NODE_2    |

      @silent
      Examples:
        | claim                                | fault          |
        | no node has state/role = leader      | NODE_2 hangs   |
        | no node has state/role = leader      | all nodes hang |
        | state/height never falls on any node | NODE_2 hangs   |

    Scenario Outline: A last stop hides no breach
      Given from now on, <claim>
      When <fault>
      And I stop all nodes

      @false
      Examples:
        | claim                                | fault                                 |
        | no node has state/role = leader      | I send GET /set/role/leader to NODE_2 |
        | state/height never falls on any node | I send GET /set/height/4 to NODE_2    |

      @silent
      Examples:
        | claim                                | fault          |
        | no node has state/role = leader      | NODE_2 hangs   |
        | no node has state/role = leader      | all nodes hang |
        | state/height never falls on any node | NODE_2 hangs   |

  @false
  Rule: The last answer

    Background:
      Given I send GET /state to NODE_1
      And the answer is:
        """
        { "name": "NODE_1", "role": "follower", "height": 5 }
        """

    Scenario: A condition
      Then the answer has /height = 6

    Scenario: Several conditions
      Then the answer has:
        | /role = follower |
        | /height = 6      |

    Scenario Outline: The text of the answer
      Then the answer <claim>

      Examples:
        | claim                       |
        | contains "leader"           |
        | does not contain "follower" |
        | is "follower"               |

    Scenario Outline: The whole answer
      Then <claim>
        """
        { "name": "NODE_1", "role": "follower", "height": 6 }
        """

      Examples:
        | claim                        |
        | the answer is:               |
        | the answer is, in any order: |

    # fails with: <error>
    @false
    Scenario Outline: The answer has other headers
      Given I send GET /state to NODE_1
      Then the header "<name>" of the answer is "0"

      Examples:
        | name           | error         |
        | content-length | not "0"       |
        | Retry-After    | has no header |

  Rule: Logs

    Scenario Outline: Only one node logs the text
      Given I send GET /log/elected to NODE_1
      And NODE_1 logs "elected" within 30 seconds
      When <fault>
      And I run "puppet --tell {{ node.http.address }} /log/<text>" on NODE_2
      Then <claim>

      @false
      Examples:
        | fault                       | text    | claim                                 |
        | I send GET /state to NODE_2 | deposed | NODE_2 logs "elected" within 1 second |
        | I send GET /state to NODE_2 | deposed | every node has logged "elected"       |
        | I send GET /state to NODE_2 | deposed | no node has logged "elected"          |

      @false
      Examples:
        | fault                       | text    | claim                                                 |
        | I send GET /state to NODE_2 | deposed | NODE_2 has logged 1 or more lines matching "elect.d"  |
        | I send GET /state to NODE_2 | deposed | NODE_1 has logged exactly 0 lines matching "elect.d$" |

      @silent @violation
      Examples:
        | fault        | text    | claim                                 |
        | NODE_2 hangs | elected | NODE_2 logs "elected" within 1 second |
        | NODE_2 hangs | elected | every node has logged "elected"       |

      @silent @violation
      Examples:
        | fault        | text    | claim                                                |
        | NODE_2 hangs | elected | NODE_2 has logged 1 or more lines matching "elect.d" |

    @false
    Scenario: The nodes keep logging the text
      When I keep sending GET /log/elected 20 times a second
      Then for 30 seconds, no node logs "elected"

  Rule: Load

    @false
    Scenario: The answers are slow
      When I keep sending GET /slow 10 times a second
      And the cluster runs for 1 second
      Then the slowest of 50 % of answers took less than 100 ms

    @silent @violation
    Scenario: The nodes stop answering
      When I keep sending GET /state 10 times a second
      And all nodes hang
      And the cluster runs for 2 seconds
      Then the slowest of 99 % of answers took less than 1 second

    # fails with: requests failed
    @false
    Scenario: The target of the load is killed
      When I keep sending GET /state 10 times a second to NODE_1
      And no request has failed
      And I kill NODE_1
      And the cluster runs for 1 second
      Then no request has failed

    # fails with: no answer within
    @silent @violation
    Scenario: The target of the load hangs
      When I keep sending GET /state 10 times a second to NODE_1
      And no request has failed
      And NODE_1 hangs
      And the cluster runs for 1 second
      Then no request has failed
