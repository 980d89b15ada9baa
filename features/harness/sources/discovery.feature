Feature: Running clusters are discovered, and missing nodes are reported

  Rule: A listing file contains the endpoints

    Scenario: Expected nodes that are not listed are reported
      Given 2 foreign nodes
      And the harness finds the file "lab.yaml":
        """
        expected: [ALPHA, BETA, GAMMA]
        nodes:
        - { name: ALPHA, url: "env(THEIRS_1_URL)" }
        - { name: BETA, url: "env(THEIRS_2_URL)" }
        """
      And the harness finds the file "trellis.toml":
        """
        [clusters.lab]
        provider = "static"
        cluster = "lab.yaml"
        """
      When I run the harness on this feature:
        """
        Feature: Partial
          Scenario: Two of three
            Given the attached cluster "lab"
            And at least 2 nodes must be ready
            When the nodes are ready
            Then GAMMA is missing from the attached cluster
            And ALPHA is borrowed
        """
      Then the exit code is 0
      And it prints "lab.yaml lacks GAMMA (it is expected"
      And the harness run has a file "missing.txt" that contains "Two of three: GAMMA (it is expected"

    Scenario: A cluster with too few nodes fails at once
      Given 2 foreign nodes
      And the harness finds the file "lab.yaml":
        """
        expected: [ALPHA, BETA, GAMMA]
        nodes:
        - { name: ALPHA, url: "env(THEIRS_1_URL)" }
        - { name: BETA, url: "env(THEIRS_2_URL)" }
        """
      And the harness finds the file "trellis.toml":
        """
        [clusters.lab]
        provider = "static"
        cluster = "lab.yaml"
        """
      When I run the harness on this feature:
        """
        Feature: Partial
          Scenario: All of three
            Given the attached cluster "lab"
            And nodes must be ready within 10 minutes
            When the nodes are ready
        """
      Then the exit code is 1
      And it prints "GAMMA (it is expected"

    Scenario: A listing without nodes is an error
      Given the harness finds the file "lab.yaml":
        """
        nodes: []
        """
      And the harness finds the file "trellis.toml":
        """
        [clusters.lab]
        provider = "static"
        cluster = "lab.yaml"
        """
      When I run the harness on this feature:
        """
        Feature: Empty
          Scenario: None
            Given the attached cluster "lab"
            When the nodes are ready
        """
      Then the exit code is 1
      And it prints "lab.yaml"

    Scenario: An unknown cluster is rejected before anything is started
      When I run the harness on this feature:
        """
        Feature: Unknown
          Scenario: A misspelt name
            Given the attached cluster "labb"
            When the nodes are ready
        """
      Then the exit code is 2
      And it prints "labb"

  Rule: Credentials come from the environment and are never shown

    Scenario: Nodes accept the token, and no file contains it
      Given 3 foreign nodes protected by a token
      When I run the harness on this feature:
        """
        Feature: Closed
          Scenario: A failure with the token
            Given external nodes:
              | node  | url               | token             |
              | ALPHA | env(THEIRS_1_URL) | env(THEIRS_TOKEN) |
              | BETA  | env(THEIRS_2_URL) | env(THEIRS_TOKEN) |
              | GAMMA | env(THEIRS_3_URL) | env(THEIRS_TOKEN) |
            When the nodes are ready
            And I write 5 keys
            Then no acknowledged write is lost
            And ALPHA is owned
        """
      Then the exit code is 1
      And it prints "ALPHA is borrowed, not owned"
      And no file of the harness run contains the token
      And the foreign nodes were not affected

    Scenario: Without the token, the error of the node is shown
      Given 1 foreign node protected by a token
      When I run the harness on this feature:
        """
        Feature: Closed
          Scenario: Without the token
            Given external nodes:
              | node  | url               |
              | ALPHA | env(THEIRS_1_URL) |
            And nodes must be ready within 2 seconds
            When the nodes are ready
        """
      Then the exit code is 1
      And it prints "the node requires a bearer token"

    Scenario: A token in a feature is rejected and not shown
      When I run the harness on this feature:
        """
        Feature: Closed
          Scenario: A literal token
            Given external nodes:
              | node  | url                 | token     |
              | ALPHA | http://127.0.0.9:80 | s3cretive |
            When the nodes are ready
        """
      Then the exit code is 2
      And it prints "write env(NAME) instead"
      And it does not print "s3cretive"
      And no file of the harness run contains "s3cretive"

    Scenario: A key in an address is never shown
      Given the harness finds the file "trellis.toml":
        """
        [nodes.PUBLIC_1]
        url = "http://127.0.0.9:9/v2/S3CRETIVE?apikey=S3CRETIVE"
        """
      When I run the harness on this feature:
        """
        Feature: A provider of nodes
          Scenario: Its node is queried
            Given external nodes:
              | node     |
              | PUBLIC_1 |
            And nodes must be ready within 1 second
            When the nodes are ready
        """
      Then the exit code is 1
      And it prints "http://127.0.0.9:9/v2/***"
      And no file of the harness run contains "S3CRETIVE"
