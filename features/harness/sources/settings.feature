Feature: The settings can list external nodes

  Rule: Addresses can be in the settings instead of the feature

    Scenario: A node of trellis.toml is listed by name
      Given 1 foreign node
      And the harness finds the file "trellis.toml":
        """
        [nodes.LAB_1]
        url = "env(THEIRS_1_URL)"
        """
      When I run the harness on this feature:
        """
        Feature: Settings
          Scenario: A node of the lab
            Given external nodes:
              | node  |
              | LAB_1 |
            When the nodes are ready
            Then LAB_1 is borrowed
        """
      Then the exit code is 0

    Scenario: A misspelt key is shown with its line and the correct one
      Given the harness finds the file "trellis.toml":
        """
        [nodes.LAB_1]
        urll = "http://127.0.0.7:80"
        """
      When I run the harness on this feature:
        """
        Feature: Settings
          Scenario: Nothing
            Given a cluster of 1 node
        """
      Then the exit code is 2
      And it prints "trellis.toml:2"
      And it prints "unknown key nodes.LAB_1.urll"
      And it prints "did you mean url?"
