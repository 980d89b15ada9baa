nodes:
  - name: NODE_1
    url: http://127.0.0.1:1
  - name: NODE_2
    endpoints: { http: "http://127.0.0.1:2", metrics: "http://127.0.0.1:3" }
    credential: { basic: { user: qa, password_file: secret.txt } }
credential: { bearer: { token_file: secret.txt } }
expected: [NODE_1, NODE_2, NODE_3]
