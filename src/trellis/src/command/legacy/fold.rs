//! Derives the views of 9009a13 from the events of a run.

use std::{collections::BTreeMap, path::Path, time::UNIX_EPOCH};

use serde_json::{Value, json};
use trellis_report::{AttemptHistory, ClusterEvent, Event, EventReadError, EventReader, History};

use super::{
    record::millis,
    views::{Row, View, Views},
};

/// The number of listed outages of a node, the last ones.
const OUTAGES_MAX: usize = 100;

/// Values, each with the time at which it began, in milliseconds since 1970.
type Changes<'a> = [(u64, &'a Value)];

/// When the run began, in milliseconds since 1970.
pub(super) fn begun_ms(history: &History) -> u64 {
    millis(humantime::parse_rfc3339(&history.started_at).unwrap_or(UNIX_EPOCH))
}

/// The views of one attempt of the run in `folder`.
pub(super) fn views(
    folder: &Path,
    history: &History,
    attempt: &AttemptHistory,
) -> Result<Views, EventReadError> {
    let begun = begun_ms(history);
    let at_ms = |at_us: u64| begun + at_us / 1000;
    let rows = |kind: &str, fold: fn(&str, &Changes<'_>) -> Vec<(String, Value)>| {
        let mut rows = BTreeMap::new();
        for (node, spans) in attempt.facts.get(kind).into_iter().flatten() {
            let changes = spans.iter().map(|span| (at_ms(span.from_us), &span.value));
            rows.extend(fold(node, &changes.collect::<Vec<_>>()));
        }
        let row = |(id, view)| Row {
            id,
            view,
            ..Row::default()
        };
        rows.into_iter().map(row).collect::<Vec<_>>()
    };
    let (mut events, mut gaps) = (EventReader::open(folder)?, Vec::new());
    while let Some(recorded) = events.next_event()? {
        if let Event::Cluster(ClusterEvent::NotKept { subject, .. }) = &recorded.event
            && recorded.attempt.as_ref() == Some(&attempt.attempt)
            && let Some((dropped, observation)) = subject.split_once(" events of ")
            && let Ok(dropped) = dropped.parse::<u64>()
        {
            let at = at_ms(recorded.at_us);
            gaps.push(json!({"observation": observation, "dropped": dropped, "at_ms": at}));
        }
    }
    let until = at_ms(attempt.until_us);
    let (mut heads, reorgs) = (rows("chain", head), rows("reorg", reorgs));
    add_reorgs(&mut heads, &reorgs);
    Ok(Views {
        rows: BTreeMap::from([
            (View::Leaders, rows("leader", leaders)),
            (View::Nodes, rows("node", uptime)),
            (View::Heads, heads),
            (View::Reorgs, reorgs),
            (View::Lag, rows("chain", lag)),
        ]),
        itself: json!({"seen_ms": until, "ended_ms": attempt.status.map(|_| until), "gaps": gaps}),
    })
}

fn leaders(_: &str, changes: &Changes<'_>) -> Vec<(String, Value)> {
    let (mut terms, mut previous) = (BTreeMap::new(), Value::Null);
    for (index, (at, fact)) in changes.iter().enumerate() {
        let (Some(leader), term) = (fact["leader"].as_str(), count(&fact["term"])) else {
            continue;
        };
        let after = std::mem::replace(&mut previous, json!(leader));
        let first =
            json!({"term": term, "leader": leader, "after": after, "from_ms": at, "led_ms": 0});
        let view = terms.entry(format!("{term:020}-{leader}")).or_insert(first);
        add(&mut view["times"], 1);
        let next = changes.get(index + 1);
        view["since_ms"] = json!(next.is_none().then_some(at));
        view["to_ms"] = json!(next.map(|(to, _)| to));
        if let Some((to, next)) = next {
            add(&mut view["led_ms"], to.saturating_sub(*at));
            view["why"] = json!(match next["leader"] {
                Value::Null => "no majority follows it",
                _ => "another leads",
            });
        }
    }
    terms.into_iter().collect()
}

fn uptime(node: &str, changes: &Changes<'_>) -> Vec<(String, Value)> {
    let (mut first_up, mut down_since, mut down_how) = (None, None, &Value::Null);
    let (mut up_ms, mut down_ms, mut downs, mut outages) = (0, 0, 0, Vec::new());
    let Some((mut last_at, mut last)) = changes.first().copied() else {
        return Vec::new();
    };
    let first_start = count(&last["starts"]);
    for &(at, fact) in changes {
        match (first_up, down_since) {
            (None, _) => {}
            (_, None) => up_ms += at.saturating_sub(last_at),
            (_, Some(_)) => down_ms += at.saturating_sub(last_at),
        }
        if fact["state"] == "running" {
            first_up = first_up.or(Some(at));
            let outage = |from: u64| json!({"from_ms": from, "to_ms": at, "how": down_how});
            outages.extend(down_since.take().map(outage));
        } else if first_up.is_some() && down_since.is_none() {
            (down_since, down_how, downs) = (Some(at), &fact["state"], downs + 1);
        }
        (last_at, last) = (at, fact);
    }
    let view = json!({
        "state": last["state"],
        "is_up": last["state"] == "running",
        "at_ms": last_at,
        "first_up_ms": first_up,
        "up_ms": up_ms,
        "down_ms": down_ms,
        "downs": downs,
        "incarnation": last["starts"],
        "restarts": count(&last["starts"]).saturating_sub(first_start),
        "down_since_ms": down_since,
        "down_how": down_how,
        "outages": outages[outages.len().saturating_sub(OUTAGES_MAX)..],
    });
    vec![(node.to_owned(), view)]
}

/// The view of a head. [`add_reorgs`] completes it.
fn head(node: &str, changes: &Changes<'_>) -> Vec<(String, Value)> {
    // Events do not have contradictions, so their number is unknown.
    let mut view = json!({
        "height": null, "block": null, "moves": 0, "answers": true, "silences": 0, "contradictions": null,
    });
    for (at, fact) in changes {
        if !fact["block"].is_null() && fact["block"] != view["block"] {
            (view["height"], view["block"]) = (fact["height"].clone(), fact["block"].clone());
            view["head_at_ms"] = json!(at);
            add(&mut view["moves"], 1);
        }
        let answers = fact["error"].is_null();
        if view["answers"] != answers {
            add(&mut view["silences"], u64::from(!answers));
            (view["answers"], view["why"]) = (json!(answers), fact["error"].clone());
        }
        view["at_ms"] = json!(at);
        view["final_height"] = fact["final_height"].clone();
        view["mode"] = fact["mode"].clone();
    }
    vec![(node.to_owned(), view)]
}

fn reorgs(node: &str, changes: &Changes<'_>) -> Vec<(String, Value)> {
    let reorg = |(index, (at, fact)): (usize, &(u64, &Value))| {
        let (from, to, common) = (&fact["from"], &fact["to"], &fact["common_ancestor"]);
        let view = json!({
            "node": node, "depth": fact["depth"], "at_ms": at,
            "from_height": from[0], "from": from[1],
            "to_height": to[0], "to": to[1],
            "common_height": common[0], "common": common[1],
            "blocks_in": count(&to[0]).saturating_sub(count(&common[0])),
        });
        (format!("{at:014}-{index}-0-{node}"), view)
    };
    changes.iter().enumerate().map(reorg).collect()
}

/// Adds the number and the greatest depth of the reorgs of each node to its head.
fn add_reorgs(heads: &mut [Row], reorgs: &[Row]) {
    for head in heads {
        let own = reorgs.iter().filter(|reorg| reorg.view["node"] == head.id);
        let depths: Vec<u64> = own.map(|reorg| count(&reorg.view["depth"])).collect();
        head.view["reorgs"] = json!(depths.len());
        head.view["deepest_reorg"] = json!(depths.iter().max().unwrap_or(&0));
    }
}

fn lag(node: &str, changes: &Changes<'_>) -> Vec<(String, Value)> {
    let mut view = Value::Null;
    for &(at, fact) in changes {
        let Some(lag) = fact["lag"].as_u64().filter(|lag| view["lag"] != *lag) else {
            continue;
        };
        if view.is_null() {
            view = json!({"first_ms": at, "worst": 0, "worst_at_ms": null, "behind_ms": 0});
        }
        let was_behind = count(&view["lag"]) > 0;
        if was_behind {
            let passed = at.saturating_sub(count(&view["at_ms"]));
            add(&mut view["behind_ms"], passed);
        }
        if lag == 0 || !was_behind {
            view["behind_since_ms"] = json!((lag > 0).then_some(at));
        }
        if lag > count(&view["worst"]) {
            (view["worst"], view["worst_at_ms"]) = (json!(lag), json!(at));
        }
        (view["lag"], view["at_ms"]) = (json!(lag), json!(at));
        view["height"] = fact["height"].clone();
        view["best"] = json!(count(&fact["height"]).saturating_add(lag));
    }
    Vec::from_iter((!view.is_null()).then(|| (node.to_owned(), view)))
}

fn count(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

fn add(counter: &mut Value, amount: u64) {
    *counter = json!(count(counter) + amount);
}
