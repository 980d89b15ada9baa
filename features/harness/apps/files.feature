Feature: An application file fully describes a node

  Scenario: A replica needs a primary, a secret, and values of its own
    Given the harness needs the program "redis-server" from the package "redis-server"
    And the harness finds the file "trellis.toml":
      """
      [run]
      apps = "apps"
      """
    And the harness finds the file "apps/primary.toml":
      """
      program = "redis-server"
      args = ["{{ node.files }}/redis.conf"]
      ports = { client = 6379 }
      ready = ["tcp client", "log Ready to accept connections"]
      secrets = { password = "env(THEIRS_TOKEN)" }

      [files]
      "redis.conf" = '''
      bind {{ node.client.listen_ip }}
      port {{ node.client.port }}
      dir {{ node.data }}
      requirepass {{ secrets.password }}
      '''
      """
    And the harness finds the file "apps/replica.toml":
      """
      program = "redis-server"
      args = ["{{ node.files }}/redis.conf"]
      ports = { client = 6379 }
      needs = { primary = "primary.toml" }
      secrets = { password = "env(THEIRS_TOKEN)" }
      values = { priority = 100 }
      nodes.NODE_2.values = { priority = 0 }
      watch = { info = "run redis-cli -p {{ node.client.port }} info replication" }

      [files]
      "redis.conf" = '''
      bind {{ node.client.listen_ip }}
      port {{ node.client.port }}
      dir {{ node.data }}
      replicaof {{ needs.primary.client.host }} {{ needs.primary.client.port }}
      masterauth {{ secrets.password }}
      replica-priority {{ values.priority }}
      '''
      """
    When I run the harness on this feature:
      """
      Feature: Replicas
        Background:
          Given the application is "replica"
          And a cluster of 2 nodes
        Scenario: They follow the primary
          Then every node has info/master_link_status = up within 20 seconds
          And NODE_1 has info/slave_priority = 100
          And NODE_2 has info/slave_priority = 0
        Scenario: A message has no secrets
          When I run "redis-cli -p {{ node.client.port }} config get masterauth" on NODE_1
          Then the answer has / = none
      """
    Then the exit code is 1
    And it prints "1 passed, 1 failed"
    And it prints "***"
    And no file of the harness run contains the token
    And no resources of that run are left

  Scenario: A needed node that ends fails the scenario
    Given the harness finds the file "trellis.toml":
      """
      [run]
      apps = "apps"
      """
    And the harness finds the file "apps/database.toml":
      """
      program = "sh"
      args = ["-c", "echo {{ node.name }} is up; sleep 2; exit 3"]
      ready = ["log {{ node.name }} is up"]
      """
    And the harness finds the file "apps/server.toml":
      """
      program = "sleep"
      args = ["1000"]
      needs = { database = "database.toml" }
      """
    When I run the harness on this feature:
      """
      Feature: Needs
        Scenario: No step checks the database
          Given the application is "server"
          And a cluster of 1 node
          When the cluster runs for 4 seconds
      """
    Then the exit code is 1
    And it prints "exit code 3"

  Scenario: Alarms and identities fail a scenario
    Given the harness needs the program "redis-server" from the package "redis-server"
    And the harness finds the file "trellis.toml":
      """
      [run]
      apps = "apps"
      """
    And the harness finds the file "apps/loud.toml":
      """
      program = "redis-server"
      args = ["--port", "{{ node.client.port }}", "--dir", "{{ node.data }}"]
      ports = { client = 6379 }
      alarms = { fail = ["Ready to accept"] }
      """
    And the harness finds the file "apps/quiet.toml":
      """
      program = "redis-server"
      args = ["--port", "{{ node.client.port }}", "--dir", "{{ node.data }}"]
      ports = { client = 6379 }
      alarms = { fail = ["Ready to accept"], allow = ["accept connections"] }
      """
    And the harness finds the file "apps/lonely.toml":
      """
      program = "redis-server"
      args = ["--port", "{{ node.client.port }}", "--dir", "{{ node.data }}"]
      ports = { client = 6379 }
      watch = { info = "run redis-cli -p {{ node.client.port }} info server" }
      identity = { node = "info/run_id", network = "info/tcp_port" }
      """
    When I run the harness on this feature:
      """
      Feature: Failures
        Scenario: An alarm
          Given the application is "loud"
          And a cluster of 1 node
          And NODE_1 logs "Ready to accept" within 10 seconds
        Scenario: A line that is allowed
          Given the application is "quiet"
          And a cluster of 1 node
          And NODE_1 logs "Ready to accept" within 10 seconds
        Scenario: Two networks
          Given the application is "lonely"
          And a cluster of 2 nodes
      """
    Then the exit code is 1
    And it prints "1 passed, 2 failed"
    And it prints "Ready to accept connections"
    And it prints "network is"
