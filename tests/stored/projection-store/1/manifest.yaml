projections:
  - { view_type: account, poison: park-key, program: account.yaml }
  - { view_type: lenient, poison: skip, program: account.yaml }
