name: NODE_1
key_index: 1
genesis_file: genesis.yaml
http_listen: 127.0.0.1:44267
p2p_listen: 127.0.0.1:58773
p2p_advertise: /ip4/127.0.0.1/tcp/58773
data_dir: >-
  /tmp/project/first/state/clusters/up-demo-1-2/up-up-demo-1-2-1799164454844-9446/attempt-1/nodes/NODE_1/data
initial_peers: []
ibd_peers: []
prolonged_bootstrap_period_ms: 0
leads: true
serve_blocks_max: 100
serve_after_ms: 0
log: info
