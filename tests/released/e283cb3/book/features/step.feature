Feature: A step of another crate

  Scenario: It acts on an application from the folder
    Given the application is "from-folder"
    And a cluster of 1 node
    When the book pauses NODE_1
    Then NODE_1 is paused
