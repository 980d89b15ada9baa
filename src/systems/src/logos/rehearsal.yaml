# The deployment file of the rehearsal, with the paths of Logos 0.3. It is not for real nodes.
mempool: { pubsub_topic: /trellis/mempool, tx_ttl: '86400.000000000' }
network:
  kademlia_protocol_name: /trellis/kad
  identify_protocol_name: /trellis/identify
  chain_sync_protocol_name: /trellis/chainsync
eras:
  0:
    time: { slot_duration: '0.025000000' }
    blend:
      common:
        protocol_name: /trellis/blend
        num_blend_layers: 1
        minimum_network_size: 2
        network_absorption_in_rounds: 2
        data_replication_factor: 0
      core:
        scheduler:
          cover: { message_frequency_per_round: 1.0 }
          delayer: { maximum_release_delay_in_rounds: 1 }
        target_peering_degree: 4
        verification_rate_per_second: 156
        edge_node_send_deadline_in_rounds: 1
        core_handshake_deadline_in_rounds: 2
        activity_threshold_sensitivity: 1
    cryptarchia:
      security_param: 20
      slot_activation_coeff: { numerator: 1, denominator: 10 }
      gossipsub_protocol: /trellis/cryptarchia
      learning_rate: 0.1
      uncle_reference_window_in_block: 12
      faucet_pk: null
      epoch_config:
        epoch_stake_distribution_stabilization: 3
        epoch_period_nonce_buffer: 3
        epoch_period_nonce_stabilization: 4
      sdp_config:
        service_params: { BN: { inactivity_period: 2, epoch: 0 } }
        min_stake: { threshold: 1, timestamp: 0 }
      pow_config:
        blend: { base_difficulty: 19, target_transactions_per_block: 512, max_step: 2, damping_num: 1, damping_den_offset: 1 }
        reward:
          { reward_pool_genesis: 1000000000, epoch_reward_genesis: 1000000, minimum_difficulty: 19, slot_window: 100,
            ema_smoothing_factor: 9, ema_smoothing_precision: 10, target_claims_per_block: 100, target_claim_per_block: 1,
            rate_num: 0, rate_den: 1, pow_share: 10, share_den: 100 }
genesis_block:
  header:
    version: Bedrock
    slot: 0
    parent_block: '0000000000000000000000000000000000000000000000000000000000000000'
    body_root: '0000000000000000000000000000000000000000000000000000000000000000'
  uncle_headers: []
  transactions: []
