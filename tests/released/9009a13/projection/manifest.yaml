projections:
  - view_type: account
    indexes: [balance]
    program:
      language: dag/v1
      key: { event: aggregate_id }
      view:
        object:
          balance: { add: [{ coalesce: [{ view: balance }, 0] }, { event: payload.amount }] }
