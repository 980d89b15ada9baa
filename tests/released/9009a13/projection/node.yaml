# The node that wrote session.json.
stream: EVENTS
storage_path: views
manifest: manifest.yaml
multi_tenant: true
gas_max: 5000
lanes: 2
rebuild_cutover: command
rebuild_settled: 100ms
query_tokens: north-token=north,south-token=south
operator_token: operator-token
