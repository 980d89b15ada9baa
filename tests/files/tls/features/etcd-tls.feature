Feature: The file of `trellis init etcd-tls`

  Scenario: A write over mutual TLS
    Given the application is "etcd-tls"
    And a cluster of 1 node
    And the nodes agree on a leader within 60 seconds
    When I write "blue" to key "colour"
    Then key "colour" reads "blue" on NODE_1
