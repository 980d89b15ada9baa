chain_id: "{{network}}"
seed: rehearsal
genesis_time_unix_ms: {{genesis_time_unix_ms}}
slot_duration_ms: 25
block_time_ms: 250
leaders: 3
security_parameter: {{value.security_parameter}}
accounts:
  - account_index: 1
    token_count: 10
    token_amount: 1000
