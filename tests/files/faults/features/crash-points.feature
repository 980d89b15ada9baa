Feature: Crash points

  Scenario: At calls and at a line of the log
    Given the application is "saver"
    And a cluster of 1 node
    And all earlier writes have reached the disks
    And the disks keep only what is synced
    When I list the file calls of NODE_1
    And NODE_1 is killed before it next renames "*.tmp" within 2 minutes
    And NODE_1 is started and loses power with torn writes after it writes "*.tmp" for the 2nd time within 2 minutes
    And I start NODE_1
    And NODE_1 will lose power with reordered writes before it next syncs "*.tmp"
    And the crash point of NODE_1 is reached within 2 minutes
    And I start NODE_1
    And NODE_1 is killed when it next logs "saved" within 2 minutes
    And I start NODE_1
    Then NODE_1 has logged 3 or more lines matching "saved"
