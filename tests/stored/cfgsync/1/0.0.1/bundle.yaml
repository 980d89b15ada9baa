nodes:
  - identifier: node-1
    files:
      - path: node.yaml
        content: "id: 1\n"
      - path: keys/node.key
        content: /wABAg==
        encoding: base64
        mode: "0o600"
      - path: genesis.json
        content: "{}"
  - identifier: node-2
    files:
      - path: node.yaml
        content: "id: 2\n"
shared_files:
  - path: genesis.json
    content: "{}"
