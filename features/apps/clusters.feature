Feature: Several clusters on every backend

  Background:
    Given the application is "reader"
    And a cluster of 1 node
    And NODE_1 logs "DB_3 answers" within 30 seconds

  Scenario: A dependency of three nodes fails over, and takes a node back
    When in DB, I write 5 keys
    And in DB, I kill the leader
    Then in DB, another leader is agreed on within 30 seconds
    And NODE_1 logs "is silent" within 30 seconds
    When in DB, I start the stopped nodes
    Then in DB, every node has every acknowledged write within 30 seconds
    And HOOK is running

  Scenario: Network faults reach the links between clusters and within them
    When I cut the link from NODE_1 to DB_2
    Then NODE_1 logs "DB_2 is silent" within 30 seconds
    And NODE_1 logs "DB_1 answers" within 30 seconds
    When I heal the network
    Then NODE_1 logs "DB_2 answers" within 30 seconds
    When in DB, I isolate the leader
    Then in DB, another leader is agreed on within 30 seconds
    When I heal the network
    Then in DB, the isolated node has caught up within 30 seconds
