//! Prints a history: tables of leaders, uptime, chains and reorgs for each attempt.

use std::{fmt, time::Duration};

use serde::de::DeserializeOwned;

use super::{AttemptHistory, History, Span};
use crate::{
    ChainFact, LeaderFact, NodeFact, ReorgFact, SyncFact, WallTime,
    table::{EMPTY, table},
};

/// The state in which a node counts as up.
const UP: &str = "running";
/// The number of shown characters of a block id.
const BLOCK_CHARS_MAX: usize = 12;
/// The number of listed outages of a node, the last ones.
const OUTAGES_MAX: usize = 3;

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, began at {}", self.run, self.timestamp(0))?;
        let mut is_empty = true;
        for attempt in &self.attempts {
            let tables = [
                self.leaders(attempt),
                self.nodes(attempt),
                self.chains(attempt),
                syncs(attempt),
                self.reorgs(attempt),
            ];
            let tables: Vec<String> = tables.into_iter().flatten().collect();
            if !tables.is_empty() {
                is_empty = false;
                write!(f, "\n\n{}\n{}", heading(attempt), tables.join("\n\n"))?;
            }
        }
        if is_empty {
            f.write_str("\n\nno cluster was observed")?;
        }
        Ok(())
    }
}

/// The lag of each node behind the public chain.
fn syncs(attempt: &AttemptHistory) -> Option<String> {
    /// The number of equal periods, of which each shows its highest lag.
    const PERIODS: u64 = 12;
    let all = attempt.values::<SyncFact>("sync");
    let spans = || all.iter().flat_map(|(_, syncs)| syncs);
    let from_us = spans().map(|it| it.from_us).min()?;
    let to_us = spans().map(|it| it.from_us + it.duration_us).max()?;
    let period_us = (to_us - from_us).div_ceil(PERIODS).max(1);
    let rows = all.iter().map(|(name, syncs)| {
        let highest = |period: u64| {
            let begin_us = from_us + period * period_us;
            let within = syncs.iter().filter(|it| {
                it.from_us < begin_us + period_us && it.from_us + it.duration_us > begin_us
            });
            number(within.filter_map(|it| it.value.lag).max())
        };
        let latest = &syncs[syncs.len() - 1].value;
        vec![
            (*name).to_owned(),
            latest.state.clone(),
            number(latest.lag),
            number(syncs.iter().filter_map(|it| it.value.lag).max()),
            (0..PERIODS).map(highest).collect::<Vec<_>>().join(" "),
        ]
    });
    let over_time = format!("LAG EVERY {}", format_duration(period_us));
    let headings = ["NODE", "PUBLIC CHAIN", "LAG", "LAG MAX", &over_time];
    non_empty(&headings, rows.collect())
}

fn heading(attempt: &AttemptHistory) -> String {
    let retry = match attempt.attempt.attempt {
        1 => String::new(),
        number => format!(" (attempt {number})"),
    };
    let status = attempt.status.map(|status| status.to_string());
    let status = status.as_deref().unwrap_or("not finished");
    format!("{}{retry}: {status}", attempt.title())
}

/// A value and its duration.
struct Timed<T> {
    value: T,
    from_us: u64,
    to_us: Option<u64>,
    duration_us: u64,
}

impl AttemptHistory {
    /// The values of one kind, by node. Unknown formats are left out.
    fn values<T: DeserializeOwned>(&self, kind: &str) -> Vec<(&str, Vec<Timed<T>>)> {
        let timed = |span: &Span| {
            let to_us = span.to_us.unwrap_or(self.until_us);
            Some(Timed {
                value: serde_json::from_value(span.value.clone()).ok()?,
                from_us: span.from_us,
                to_us: span.to_us,
                duration_us: to_us.saturating_sub(span.from_us),
            })
        };
        let nodes = self.facts.get(kind).into_iter().flatten();
        let nodes = nodes.map(|(node, spans)| {
            let spans = spans.iter().filter_map(timed);
            (node.as_str(), spans.collect::<Vec<_>>())
        });
        nodes.filter(|(_, spans)| !spans.is_empty()).collect()
    }
}

impl History {
    fn leaders(&self, attempt: &AttemptHistory) -> Option<String> {
        let all = attempt.values::<LeaderFact>("leader");
        let rows = all.iter().flat_map(|(_, terms)| terms).filter_map(|term| {
            Some(vec![
                number(term.value.term),
                term.value.leader.clone()?,
                self.timestamp(term.from_us),
                text(term.to_us.map(|to| self.timestamp(to))),
                format_duration(term.duration_us),
            ])
        });
        non_empty(&["TERM", "LEADER", "FROM", "TO", "LED"], rows.collect())
    }

    /// Uptime and outages since the node was running for the first time.
    fn nodes(&self, attempt: &AttemptHistory) -> Option<String> {
        let (mut rows, mut below) = (Vec::new(), String::new());
        for (name, states) in attempt.values::<NodeFact>("node") {
            let latest = &states[states.len() - 1].value;
            let (mut up_us, mut down_us, mut outages) = (0, 0, Vec::new());
            let was_up = states.iter().skip_while(|state| state.value.state != UP);
            let was_up: Vec<_> = was_up.collect();
            // An outage may have several states, such as stopped and starting.
            for states in was_up.chunk_by(|a, b| (a.value.state == UP) == (b.value.state == UP)) {
                let total_us: u64 = states.iter().map(|state| state.duration_us).sum();
                if states[0].value.state == UP {
                    up_us += total_us;
                    continue;
                }
                down_us += total_us;
                let is_over = states[states.len() - 1].to_us.is_some();
                outages.push(format!(
                    "\n  {name} {} down for {} from {}: {}",
                    if is_over { "was" } else { "is" },
                    format_duration(total_us),
                    self.timestamp(states[0].from_us),
                    states[0].value.state
                ));
            }
            rows.push(vec![
                name.to_owned(),
                latest.state.clone(),
                format_duration(up_us),
                format_duration(down_us),
                outages.len().to_string(),
                latest.starts.to_string(),
                percent(up_us, up_us + down_us),
            ]);
            below.extend(outages.split_off(outages.len().saturating_sub(OUTAGES_MAX)));
        }
        let headings = [
            "NODE",
            "STATE",
            "UP",
            "DOWN",
            "OUTAGES",
            "STARTS",
            "AVAILABLE",
        ];
        Some(non_empty(&headings, rows)? + &readable::text(&below))
    }

    fn chains(&self, attempt: &AttemptHistory) -> Option<String> {
        let all = attempt.values::<ChainFact>("chain");
        let rows = all.iter().map(|(name, chains)| {
            let heads: Vec<_> = chains
                .chunk_by(|a, b| a.value.block == b.value.block)
                .collect();
            let latest = &chains[chains.len() - 1].value;
            let behind = chains.iter().filter(|chain| chain.value.lag > Some(0));
            vec![
                (*name).to_owned(),
                number(latest.height),
                text(latest.block.as_deref().map(block)),
                self.timestamp(heads[heads.len() - 1][0].from_us),
                number(latest.final_height),
                heads.len().to_string(),
                number(latest.lag),
                number(chains.iter().filter_map(|chain| chain.value.lag).max()),
                format_duration(behind.map(|chain| chain.duration_us).sum()),
                text(latest.mode.clone()),
                text(latest.error.clone()),
            ]
        });
        let headings = [
            "NODE", "HEIGHT", "BLOCK", "SINCE", "FINAL", "HEADS", "LAG", "LAG MAX", "BEHIND",
            "MODE", "ERROR",
        ];
        non_empty(&headings, rows.collect())
    }

    fn reorgs(&self, attempt: &AttemptHistory) -> Option<String> {
        let position = |(height, id): &(u64, String)| format!("{height} {}", block(id));
        let mut all = Vec::new();
        for (name, reorgs) in attempt.values::<ReorgFact>("reorg") {
            for reorg in reorgs {
                all.push((reorg.from_us, name, reorg.value));
            }
        }
        all.sort_by_key(|(at_us, ..)| *at_us);
        let rows = all.iter().map(|(at_us, name, reorg)| {
            vec![
                self.timestamp(*at_us),
                (*name).to_owned(),
                reorg.depth.to_string(),
                position(&reorg.from),
                position(&reorg.to),
                position(&reorg.common_ancestor),
            ]
        });
        let headings = ["REORG AT", "NODE", "DEPTH", "FROM", "TO", "COMMON ANCESTOR"];
        non_empty(&headings, rows.collect())
    }

    /// Such as `2026-11-21 16:15:00.123Z`.
    fn timestamp(&self, at_us: u64) -> String {
        WallTime(self.started_at.after(at_us))
            .to_string()
            .replace('T', " ")
    }
}

fn non_empty(headings: &[&str], rows: Vec<Vec<String>>) -> Option<String> {
    // Texts from nodes must not control the terminal.
    (!rows.is_empty()).then(|| readable::text(&table(headings, &rows)).into_owned())
}

/// Such as `12.3s` or `2h 5m 7s`.
fn format_duration(us: u64) -> String {
    let duration = Duration::from_micros(us);
    if duration < Duration::from_mins(1) {
        return format!("{:.1}s", duration.as_secs_f64());
    }
    humantime::format_duration(Duration::from_secs(duration.as_secs())).to_string()
}

fn text(text: Option<String>) -> String {
    text.unwrap_or_else(|| EMPTY.to_owned())
}

fn number(number: Option<u64>) -> String {
    text(number.map(|number| number.to_string()))
}

fn block(id: &str) -> String {
    id.chars().take(BLOCK_CHARS_MAX).collect()
}

/// `part` of `whole`, rounded down: a node that was down must not show 100.00 %.
fn percent(part: u64, whole: u64) -> String {
    if whole == 0 {
        return EMPTY.to_owned();
    }
    let hundredths = u128::from(part) * 10_000 / u128::from(whole);
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}
