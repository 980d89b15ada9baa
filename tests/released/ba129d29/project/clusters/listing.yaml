version: 1
nodes:
  - name: NODE_1
    url: http://127.0.0.1:1
