//! The table of the habits of rough peers.

use std::{collections::BTreeMap, time::Duration};

use cucumber::gherkin::Step;
use readable::joined;
use rough_proxy::{Outage, Roughness};
use trellis_domain::NodeName;

use super::{Within, rows_of};

const COLUMNS: [&str; 3] = ["peer", "habit", "value"];
const ALL: &str = "all";
const NO_CHAIN: &str = "only the peers of a local public chain can be rough; add `a local public chain of 3 nodes with 10 blocks` before this step";

/// Reads a value into a roughness; `None` if it is invalid.
type Setter = fn(&mut Roughness, &str) -> Option<()>;

/// The habits, each with the values that it takes.
const HABITS: [(&str, &str, Setter); 9] = [
    ("delay", "a duration such as 300 ms", |it, value| {
        duration(value).map(|delay| it.delay = delay)
    }),
    ("requests a second", "a number from 1", |it, value| {
        positive(value).map(|limit| it.requests_per_second = Some(limit))
    }),
    ("retry after", "whole seconds, such as 2 s", |it, value| {
        let wait = duration(value).filter(|wait| wait.subsec_nanos() == 0);
        wait.map(|wait| it.retry_after = Some(wait))
    }),
    (
        "outage",
        "`always`, or a part of a period such as `2 s every 10 s`",
        |it, value| outage(value).map(|outage| it.outage = Some(outage)),
    ),
    ("kept blocks", "a number from 1", |it, value| {
        positive(value).map(|kept: usize| it.keeps_blocks = Some(kept as u64))
    }),
    ("forbidden", CALLS, |it, value| {
        calls(value).map(|calls| it.forbidden = calls)
    }),
    ("disabled", CALLS, |it, value| {
        calls(value).map(|calls| it.disabled = calls)
    }),
    ("final block", "`none`", |it, value| {
        (value == "none").then(|| it.has_no_final_block = true)
    }),
    ("user agent", "`required`", |it, value| {
        (value == "required").then(|| it.needs_user_agent = true)
    }),
];
const CALLS: &str = "methods or routes with commas between them, such as `eth_syncing, /network`";

/// The name of a node of a local public chain. The first has the number 1.
pub fn peer_name(number: usize) -> NodeName {
    let name = format!("PUBLIC_{number}").parse();
    name.expect("it is a node name")
}

/// The roughness of each peer that the table names. `peers` is the size of the local public chain, if there is one.
pub fn roughness_of(
    step: &Step,
    peers: Option<usize>,
) -> Result<BTreeMap<NodeName, Roughness>, String> {
    let rows = rows_of(step, COLUMNS)?;
    let count = peers.ok_or(NO_CHAIN)?;
    let mut peers = BTreeMap::<NodeName, Roughness>::new();
    let mut given = Vec::new();
    for [peer, habit, value] in &rows {
        let Some((_, expected, set)) = HABITS.iter().find(|(name, ..)| name == habit) else {
            let known = HABITS.map(|(name, ..)| name).join(", ");
            return Err(format!("unknown habit {habit:?}; expected one of: {known}"));
        };
        for name in named(peer, count)? {
            if given.contains(&(name.clone(), habit)) {
                return Err(format!(
                    "{name} has the habit {habit:?} twice; remove one row"
                ));
            }
            given.push((name.clone(), habit));
            set(peers.entry(name).or_default(), value)
                .ok_or_else(|| format!("the habit {habit:?} has {value:?}; expected {expected}"))?;
        }
    }
    let has_no_limit =
        |it: &Roughness| it.retry_after.is_some() && it.requests_per_second.is_none();
    match peers.iter().find(|(_, it)| has_no_limit(it)) {
        Some((name, _)) => Err(format!(
            "\"retry after\" has no effect on {name}; also give it \"requests a second\""
        )),
        None => Ok(peers),
    }
}

/// The peers that a cell means.
fn named(cell: &str, count: usize) -> Result<Vec<NodeName>, String> {
    let all: Vec<NodeName> = (1..=count).map(peer_name).collect();
    match all.iter().find(|name| name.as_str() == cell) {
        Some(name) => Ok(vec![name.clone()]),
        None if cell == ALL => Ok(all),
        None => Err(format!(
            "unknown peer {cell:?}; expected {ALL} or one of: {}",
            joined(&all, ", ")
        )),
    }
}

fn duration(text: &str) -> Option<Duration> {
    text.parse().ok().map(|it: Within| *it)
}

fn positive(text: &str) -> Option<usize> {
    text.parse().ok().filter(|number| *number > 0)
}

fn outage(text: &str) -> Option<Outage> {
    if text == "always" {
        let (lasts, every) = (Duration::MAX, Duration::MAX);
        return Some(Outage { lasts, every });
    }
    let (lasts, every) = text.split_once(" every ")?;
    let (lasts, every) = (duration(lasts)?, duration(every)?);
    (!lasts.is_zero() && lasts < every).then_some(Outage { lasts, every })
}

fn calls(text: &str) -> Option<Vec<String>> {
    let is_word = |call: &&str| !call.is_empty() && !call.contains(' ');
    let calls = text
        .split(',')
        .map(|call| Some(call.trim()).filter(is_word));
    calls.map(|call| call.map(str::to_owned)).collect()
}
