language: dag/v1
key: { event: aggregate_id }
view:
  object:
    balance: { add: [{ coalesce: [{ view: balance }, 0] }, { event: payload.amount }] }
    events: { append: { to: { view: events }, value: { meta: stream_seq }, cap: 100 } }
