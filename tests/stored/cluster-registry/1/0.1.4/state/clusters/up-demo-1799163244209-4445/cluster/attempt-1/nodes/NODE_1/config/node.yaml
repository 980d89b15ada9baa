name: "NODE_1"
node_key: "up-demo-1799163244209-4445/1"
http_listen: "127.0.0.1:53663"
p2p_listen: "127.0.0.1:36293"
data_dir: "/tmp/project/up/state/clusters/up-demo-1799163244209-4445/cluster/attempt-1/nodes/NODE_1/data"
initial_peers: []
ibd_peers: []
cryptarchia:
  service:
    bootstrap:
      prolonged_bootstrap_period: '0.0'
prolonged_bootstrap_period_ms: null    # replaces that period
leads: true
serve_blocks_max: 100
serve_after_ms: 0
