projections:
  - { view_type: binary, program: account.wasm, poison: skip, gas_max: 2000 }
  - { view_type: text, program: account.wat, poison: skip, gas_max: 2000 }
