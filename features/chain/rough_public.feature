Feature: Rough public peers get the same verdicts as tidy ones

  Real public peers are distant, limit requests, go down, prune old blocks and refuse methods. A
  proxy before each node of the local public chain does the same, so that a suite can rehearse that.

  Rule: A node that follows the chain is synced

    Scenario: The peers are distant and limited, and one is sometimes down
      Given the application is "devchain"
      And a local public chain of 3 nodes with 10 blocks
      And the public peers are rough:
        | peer     | habit             | value          |
        | all      | delay             | 300 ms         |
        | all      | requests a second | 5              |
        | PUBLIC_1 | retry after       | 1 s            |
        | PUBLIC_2 | outage            | 2 s every 10 s |
        | PUBLIC_3 | forbidden         | /network       |
      And a cluster of 1 node
      Then I wait for all nodes to be synced to the chain in 60 seconds

    Scenario: litecoind peers are pruned and behind a firewall, and one is down
      Given the application is "litecoin"
      And a local public chain of 3 nodes with 10 blocks
      And the public peers are rough:
        | peer     | habit       | value          |
        | all      | delay       | 300 ms         |
        | all      | kept blocks | 3              |
        | all      | user agent  | required       |
        | PUBLIC_1 | disabled    | getnetworkinfo |
        | PUBLIC_3 | outage      | always         |
      And a cluster of 1 node
      Then I wait for all nodes to be synced to the chain in 60 seconds
