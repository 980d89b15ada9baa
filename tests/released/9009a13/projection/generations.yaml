# Two generations of one type.
projections:
  - view_type: last
    generation: 1
    program: { language: dag/v1, key: { event: aggregate_id }, view: { event: event_type } }
  - view_type: last
    generation: 2
    program: { language: dag/v1, key: { event: aggregate_id }, view: { event: payload } }
