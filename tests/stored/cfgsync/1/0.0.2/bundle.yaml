nodes:
  - identifier: node-1
    files:
      - path: node.yaml
        content: |
          id: 1
      - path: node.key
        content: AAECAw==
        encoding: base64   # for content that is not text
        mode: "0600"       # 0644 by default
shared_files:              # for every node
  - path: genesis.json
    content: "{}"
