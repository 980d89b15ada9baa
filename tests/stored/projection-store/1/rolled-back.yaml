projections:
  - { view_type: account, poison: park-key, generation: 4, program: account-2.yaml }
  - { view_type: lenient, poison: skip, program: account.yaml }
  - { view_type: strict, poison: halt, program: account.yaml }
