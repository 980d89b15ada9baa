projections:
  - view_type: account
    generation: 1
    poison: park-key
    gas_max: 50000
    program: account.yaml
  - view_type: total
    poison: skip
    program:
      language: dag/v1
      key: all
      view:
        object:
          amount: { add: [{ coalesce: [{ view: amount }, 0] }, { event: payload.amount }] }
