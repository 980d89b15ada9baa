# What a record of a run is folded into. Times are in milliseconds since 1970.
# The events are described in docs/src/reference/records.md.
projections:
  # Who led, from when to when; an entry for each leader of each term.
  - view_type: leader_history
    poison: skip
    indexes: [from_ms]
    program:
      language: dag/v1
      when: { eq: [{ event: aggregate_type }, leader] }
      key: { event: aggregate_id }
      let:
        at: { event: payload.at_ms }
        led: { coalesce: [{ view: led_ms }, 0] }
        led_now: { sub: [{ ref: at }, { coalesce: [{ view: since_ms }, { ref: at }] }] }
      view:
        switch:
          on: { event: event_type }
          cases:
            LeaderAgreed:
              object:
                term: { event: payload.term }
                leader: { event: payload.leader }
                after: { if: [{ eq: [{ view: from_ms }, null] }, { event: payload.after }, { view: after }] }
                from_ms: { coalesce: [{ view: from_ms }, { ref: at }] }
                # An agreement that is told of twice began when it was first told of.
                since_ms: { coalesce: [{ view: since_ms }, { ref: at }] }
                to_ms: null
                led_ms: { ref: led }
                times: { add: [{ coalesce: [{ view: times }, 0] }, { if: [{ eq: [{ view: since_ms }, null] }, 1, 0] }] }
            LeaderLost:
              object:
                term: { view: term }
                leader: { view: leader }
                after: { view: after }
                from_ms: { view: from_ms }
                since_ms: null
                to_ms: { ref: at }
                led_ms: { add: [{ ref: led }, { ref: led_now }] }
                times: { view: times }
                why: { event: payload.why }
          default: { view: "" }

  # How long each node was up and down, from the first time that it was ready.
  - view_type: node_uptime
    poison: skip
    program:
      language: dag/v1
      when: { eq: [{ event: aggregate_type }, node] }
      key: { event: aggregate_id }
      let:
        at: { event: payload.at_ms }
        is_up: { event: payload.is_up }
        was_up: { coalesce: [{ view: is_up }, false] }
        was_seen_up: { ne: [{ view: first_up_ms }, null] }
        passed: { sub: [{ ref: at }, { coalesce: [{ view: at_ms }, { ref: at }] }] }
        goes_down: { and: [{ ref: was_up }, { not: { ref: is_up } }] }
        comes_back: { and: [{ ref: was_seen_up }, { not: { ref: was_up } }, { ref: is_up }] }
        started: { sub: [{ event: payload.incarnation }, { coalesce: [{ view: incarnation }, { event: payload.incarnation }] }] }
        down_since: { if: [{ ref: goes_down }, { ref: at }, { view: down_since_ms }] }
        # An outage is told of by what began it, not by the start that ends it.
        down_how: { if: [{ ref: goes_down }, { event: payload.state }, { view: down_how }] }
      view:
        object:
          state: { event: payload.state }
          is_up: { ref: is_up }
          at_ms: { ref: at }
          first_up_ms: { coalesce: [{ view: first_up_ms }, { if: [{ ref: is_up }, { ref: at }, null] }] }
          up_ms: { add: [{ coalesce: [{ view: up_ms }, 0] }, { if: [{ ref: was_up }, { ref: passed }, 0] }] }
          down_ms:
            add:
              - { coalesce: [{ view: down_ms }, 0] }
              - { if: [{ and: [{ ref: was_seen_up }, { not: { ref: was_up } }] }, { ref: passed }, 0] }
          downs: { add: [{ coalesce: [{ view: downs }, 0] }, { if: [{ ref: goes_down }, 1, 0] }] }
          incarnation: { event: payload.incarnation }
          restarts: { add: [{ coalesce: [{ view: restarts }, 0] }, { max: [{ ref: started }, 0] }] }
          down_since_ms: { if: [{ ref: is_up }, null, { ref: down_since }] }
          down_how: { ref: down_how }
          outages:
            if:
              - { ref: comes_back }
              - append:
                  to: { coalesce: [{ view: outages }, { const: [] }] }
                  value: { object: { from_ms: { view: down_since_ms }, to_ms: { ref: at }, how: { view: down_how } } }
                  cap: 100
              - { coalesce: [{ view: outages }, { const: [] }] }

  # Where each node of a chain is, and what it went through.
  - view_type: heads
    poison: skip
    indexes: [height]
    program:
      language: dag/v1
      when: { and: [{ eq: [{ event: aggregate_type }, chain_node] }, { ne: [{ event: event_type }, LagChanged] }] }
      key: { event: aggregate_id }
      let:
        kind: { event: event_type }
        before:
          merge:
            - const: { height: null, block: null, moves: 0, reorgs: 0, deepest_reorg: 0, final_height: null, mode: null, answers: true, silences: 0, contradictions: 0 }
            - { coalesce: [{ view: "" }, { const: {} }] }
      view:
        merge:
          - { ref: before }
          - object: { at_ms: { event: payload.at_ms } }
          - switch:
              on: { ref: kind }
              cases:
                HeadMoved:
                  object:
                    height: { event: payload.height }
                    block: { event: payload.block }
                    head_at_ms: { event: payload.at_ms }
                    moves: { add: [{ coalesce: [{ view: moves }, 0] }, 1] }
                Reorganised:
                  object:
                    reorgs: { add: [{ coalesce: [{ view: reorgs }, 0] }, 1] }
                    deepest_reorg: { max: [{ coalesce: [{ view: deepest_reorg }, 0] }, { event: payload.depth }] }
                Finalised: { object: { final_height: { event: payload.height } } }
                ModeChanged: { object: { mode: { event: payload.mode } } }
                Lost:
                  object:
                    answers: false
                    why: { event: payload.why }
                    silences: { add: [{ coalesce: [{ view: silences }, 0] }, 1] }
                Found: { object: { answers: true, why: null } }
                Contradiction:
                  object:
                    contradictions: { add: [{ coalesce: [{ view: contradictions }, 0] }, 1] }
                    last_contradiction: { event: payload.why }
              default: { const: {} }

  # Each time that a node left blocks.
  - view_type: reorgs
    poison: skip
    indexes: [at_ms, depth]
    program:
      language: dag/v1
      when: { eq: [{ event: aggregate_type }, reorg] }
      key: { event: aggregate_id }
      view: { event: payload }

  # How far each node is behind the highest head of all, and how long it was.
  - view_type: sync_lag
    poison: skip
    indexes: [lag]
    program:
      language: dag/v1
      when: { and: [{ eq: [{ event: aggregate_type }, chain_node] }, { eq: [{ event: event_type }, LagChanged] }] }
      key: { event: aggregate_id }
      let:
        at: { event: payload.at_ms }
        lag: { event: payload.lag }
        was_behind: { gt: [{ coalesce: [{ view: lag }, 0] }, 0] }
        passed: { if: [{ ref: was_behind }, { sub: [{ ref: at }, { coalesce: [{ view: at_ms }, { ref: at }] }] }, 0] }
        worst: { coalesce: [{ view: worst }, 0] }
        is_worse: { gt: [{ ref: lag }, { ref: worst }] }
      view:
        object:
          lag: { ref: lag }
          height: { event: payload.height }
          best: { event: payload.best }
          at_ms: { ref: at }
          first_ms: { coalesce: [{ view: first_ms }, { ref: at }] }
          worst: { max: [{ ref: worst }, { ref: lag }] }
          worst_at_ms: { if: [{ ref: is_worse }, { ref: at }, { view: worst_at_ms }] }
          behind_ms: { add: [{ coalesce: [{ view: behind_ms }, 0] }, { ref: passed }] }
          behind_since_ms: { if: [{ gt: [{ ref: lag }, 0] }, { if: [{ ref: was_behind }, { view: behind_since_ms }, { ref: at }] }, null] }

  # The record itself: whether it goes on, and what it lacks.
  - view_type: record
    poison: skip
    program:
      language: dag/v1
      when: { eq: [{ event: aggregate_type }, record] }
      key: { event: aggregate_id }
      let:
        before: { coalesce: [{ view: "" }, { const: { gaps: [], dropped: 0 } }] }
      view:
        merge:
          - { ref: before }
          - object: { seen_ms: { event: payload.at_ms } }
          - switch:
              on: { event: event_type }
              cases:
                RecordBegan: { object: { cluster: { event: payload.cluster }, app: { event: payload.app }, begun_ms: { event: payload.at_ms } } }
                RecordGap:
                  object:
                    dropped: { add: [{ coalesce: [{ view: dropped }, 0] }, { event: payload.dropped }] }
                    gaps: { append: { to: { coalesce: [{ view: gaps }, { const: [] }] }, value: { event: payload }, cap: 100 } }
                RecordEnded: { object: { ended_ms: { event: payload.at_ms } } }
              default: { const: {} }
