eras:
  0: !include era/0.yaml
genesis_block:
  header:
    body_root: '00'
  transactions:
  - mantle_tx:
      ops:
      - opcode: 32
