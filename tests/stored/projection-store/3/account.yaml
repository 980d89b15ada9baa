language: dag/v1
when: { ne: [{ event: event_type }, Viewed] }
key: { event: aggregate_id }
let:
  before: { coalesce: [{ view: balance }, 0] }
view:
  object:
    balance: { add: [{ ref: before }, { event: payload.amount }] }
    last: { event: event_type }
