chain_id: "up-demo-1799163244209-4445"
genesis_time_unix_ms: 1799163244205
time: { slot_duration: '0.025000000' }
cryptarchia:
  slot_activation_coeff: { numerator: 1, denominator: 10 }
block_time_ms: null    # replaces the mean time between blocks that these give
leaders: 1
security_parameter: 10
accounts: [{"account_index":565982573174640,"token_count":1,"token_amount":1000000}]
