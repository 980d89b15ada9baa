projections:
  - view_type: account
    gas_max: 5000
    program:
      language: dag/v1
      key: { event: aggregate_id }
      view:
        object:
          balance: { add: [{ coalesce: [{ view: balance }, 0] }, { event: payload.amount }] }
          last: { meta: stream_seq }
  - view_type: count
    poison: skip
    program:
      language: dag/v1
      key: all
      view:
        object:
          events: { add: [{ coalesce: [{ view: events }, 0] }, 1] }
