//! Prints records and their views as 9009a13 did. Open spans end where the record ends.

use std::time::{Duration, SystemTime};

use serde_json::Value;

use super::{
    record::{Condition, Record, millis},
    views::{Row, View},
};

/// An empty cell.
const NOTHING: &str = "-";
/// The number of shown characters of a block id.
const BLOCK_SHOWN: usize = 12;
/// The number of listed outages of a node, the last ones.
const OUTAGES_SHOWN: usize = 3;

/// One line for each record.
pub(super) fn records(records: &[Record]) -> String {
    let rows = records.iter().map(|record| {
        let about = &record.about;
        let ended = about.ended_ms.or_else(|| {
            let is_live = record.condition == Condition::Live;
            is_live.then(|| millis(SystemTime::now()))
        });
        vec![
            about.run.clone(),
            about.cluster.clone(),
            about.app.clone(),
            moment(Some(about.begun_ms)),
            ended.map_or_else(
                || NOTHING.to_owned(),
                |ended| lasted(ended.saturating_sub(about.begun_ms)),
            ),
            record.condition.name().to_owned(),
        ]
    });
    let headings = ["RUN", "CLUSTER", "APP", "BEGUN", "LASTED", "STATE"];
    table(&headings, rows.collect())
}

/// The lines above the views of a record.
pub(super) fn heading(record: &Record, itself: &Value) -> String {
    let about = &record.about;
    let of = match about.app.as_str() {
        "" => format!("{}: {}", about.run, about.cluster),
        app => format!("{}: {} of {app}", about.run, about.cluster),
    };
    let begun = moment(Some(about.begun_ms));
    let seen = moment(itself["seen_ms"].as_u64());
    let mut text = match record.condition {
        Condition::Live => format!("{of}, goes on since {begun}"),
        Condition::Ended => format!(
            "{of}, from {begun} to {}: {}",
            moment(about.ended_ms),
            about.how.as_deref().unwrap_or(NOTHING)
        ),
        Condition::Killed => {
            format!("{of}, from {begun}; its writer was killed, and its last event is of {seen}")
        }
    };
    if about.is_cut_off {
        text.push_str("\nit lacks what came last, which its server did not store or fold in time");
    }
    for gap in itself["gaps"].as_array().into_iter().flatten() {
        let dropped = gap["dropped"].as_u64().unwrap_or_default();
        let observation = gap["observation"].as_str().unwrap_or_default();
        let at = moment(gap["at_ms"].as_u64());
        let lacks = format!(
            "\nit lacks {dropped} changes of the observation {observation} before {at}, which were more than could be held back"
        );
        text.push_str(&lacks);
    }
    text
}

/// The table of `view`.
pub(super) fn view(view: View, rows: &[Row], until: u64) -> String {
    let shown = Shown { rows, until };
    match view {
        View::Leaders => shown.leaders(),
        View::Nodes => shown.nodes(),
        View::Heads => shown.heads(),
        View::Reorgs => shown.reorgs(),
        View::Lag => shown.lags(),
    }
}

/// Rows of one view.
struct Shown<'a> {
    rows: &'a [Row],
    /// The end of open spans.
    until: u64,
}

impl Shown<'_> {
    fn leaders(&self) -> String {
        let rows = self.rows.iter().map(|row| {
            let view = &row.view;
            let open = view["since_ms"].as_u64();
            let now = open.map_or(0, |since| self.until.saturating_sub(since));
            let to = view["to_ms"].as_u64().filter(|_| open.is_none());
            vec![
                number(&view["term"]),
                text(&view["leader"]),
                moment(view["from_ms"].as_u64()),
                moment(to),
                lasted(view["led_ms"].as_u64().unwrap_or_default() + now),
                text(&view["after"]),
                match open {
                    Some(_) => NOTHING.to_owned(),
                    None => text(&view["why"]),
                },
            ]
        });
        let headings = ["TERM", "LEADER", "FROM", "TO", "LED", "AFTER", "ENDED BY"];
        table(&headings, rows.collect())
    }

    fn nodes(&self) -> String {
        let mut below = String::new();
        let rows = self.rows.iter().map(|row| {
            let view = &row.view;
            let (up, down) = self.up_and_down(view);
            below.push_str(&self.outages(row));
            vec![
                row.id.clone(),
                text(&view["state"]),
                lasted(up),
                lasted(down),
                number(&view["downs"]),
                number(&view["restarts"]),
                percent(up, up + down),
            ]
        });
        let headings = [
            "NODE",
            "STATE",
            "UP",
            "DOWN",
            "OUTAGES",
            "RESTARTS",
            "AVAILABLE",
        ];
        let rows = rows.collect();
        format!("{}{below}", table(&headings, rows))
    }

    /// How long a node was up and down, with the span that is still open.
    fn up_and_down(&self, view: &Value) -> (u64, u64) {
        let up = view["up_ms"].as_u64().unwrap_or_default();
        let down = view["down_ms"].as_u64().unwrap_or_default();
        let since = view["at_ms"].as_u64().unwrap_or(self.until);
        let open = self.until.saturating_sub(since);
        match (view["is_up"].as_bool(), view["first_up_ms"].is_u64()) {
            (Some(true), _) => (up + open, down),
            (_, true) => (up, down + open),
            // It was never ready, so it is not down either.
            _ => (up, down),
        }
    }

    fn outages(&self, row: &Row) -> String {
        let view = &row.view;
        let over = view["outages"].as_array().into_iter().flatten();
        let over = over.map(|outage| {
            let (from, to) = (outage["from_ms"].as_u64(), outage["to_ms"].as_u64());
            let from = from.unwrap_or_default();
            let how = text(&outage["how"]);
            (from, to.unwrap_or(from), how, "was down for")
        });
        let open = view["down_since_ms"].as_u64();
        let open = open.filter(|_| view["is_up"] == false);
        let open = open.map(|from| {
            let how = text(&view["down_how"]);
            (from, self.until, how, "is down for")
        });
        let all: Vec<_> = over.chain(open).collect();
        let newest = all.iter().rev().take(OUTAGES_SHOWN).rev();
        let lines = newest.map(|(from, to, how, verb)| {
            format!(
                "\n  {} {verb} {} from {}: {how}",
                row.id,
                lasted(to.saturating_sub(*from)),
                moment(Some(*from)),
            )
        });
        lines.collect()
    }

    fn heads(&self) -> String {
        let rows = self.rows.iter().map(|row| {
            let view = &row.view;
            let answers = if view["answers"] == true {
                "yes".to_owned()
            } else {
                format!("no: {}", text(&view["why"]))
            };
            vec![
                row.id.clone(),
                number(&view["height"]),
                block(&view["block"]),
                moment(view["head_at_ms"].as_u64()),
                number(&view["final_height"]),
                number(&view["moves"]),
                number(&view["reorgs"]),
                number(&view["deepest_reorg"]),
                text(&view["mode"]),
                answers,
            ]
        });
        let headings = [
            "NODE", "HEIGHT", "BLOCK", "SINCE", "FINAL", "MOVES", "REORGS", "DEEPEST", "MODE",
            "ANSWERS",
        ];
        table(&headings, rows.collect())
    }

    fn reorgs(&self) -> String {
        let rows = self.rows.iter().map(|row| {
            let view = &row.view;
            let place =
                |height: &str, id: &str| format!("{} {}", number(&view[height]), block(&view[id]));
            vec![
                moment(view["at_ms"].as_u64()),
                text(&view["node"]),
                number(&view["depth"]),
                place("from_height", "from"),
                place("to_height", "to"),
                place("common_height", "common"),
            ]
        });
        let headings = ["AT", "NODE", "DEPTH", "LEFT", "FOR", "COMMON"];
        table(&headings, rows.collect())
    }

    fn lags(&self) -> String {
        let rows = self.rows.iter().map(|row| {
            let view = &row.view;
            let behind = view["behind_ms"].as_u64().unwrap_or_default();
            let is_behind = view["lag"].as_u64().is_some_and(|lag| lag > 0);
            let open = view["at_ms"].as_u64().filter(|_| is_behind);
            let open = open.map_or(0, |since| self.until.saturating_sub(since));
            let first = view["first_ms"].as_u64().unwrap_or(self.until);
            vec![
                row.id.clone(),
                number(&view["lag"]),
                moment(view["at_ms"].as_u64()),
                number(&view["worst"]),
                moment(view["worst_at_ms"].as_u64()),
                lasted(behind + open),
                percent(behind + open, self.until.saturating_sub(first)),
            ]
        });
        let headings = [
            "NODE", "LAG", "SINCE", "WORST", "WORST AT", "BEHIND", "OF TIME",
        ];
        table(&headings, rows.collect())
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or(NOTHING).to_owned()
}

fn number(value: &Value) -> String {
    let number = value.as_u64();
    number.map_or_else(|| NOTHING.to_owned(), |number| number.to_string())
}

fn block(value: &Value) -> String {
    let id = text(value);
    id.chars().take(BLOCK_SHOWN).collect()
}

/// `part` of `whole`.
fn percent(part: u64, whole: u64) -> String {
    if whole == 0 {
        return NOTHING.to_owned();
    }
    // Cut off and not rounded: a node that was down is not available to 100.00 %.
    let hundredths = u128::from(part) * 10_000 / u128::from(whole);
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

/// Cells in columns. No line ends in blanks, and the last one has no line break.
fn table(headings: &[&str], rows: Vec<Vec<String>>) -> String {
    let headings = headings.iter().map(|heading| (*heading).to_owned());
    let all: Vec<Vec<String>> = std::iter::once(headings.collect()).chain(rows).collect();
    let width = |column: usize| {
        let cells = all.iter().filter_map(|row| row.get(column));
        cells.map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let lines = all.iter().map(|row| {
        let cells = row.iter().enumerate();
        let cells = cells.map(|(column, cell)| format!("{cell:<width$}", width = width(column)));
        let line: Vec<String> = cells.collect();
        line.join("  ").trim_end().to_owned()
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Such as `2026-11-21 16:15:00.123Z`.
fn moment(millis: Option<u64>) -> String {
    // Later years cannot be formatted.
    let Some(millis) = millis.filter(|millis| *millis < 253_402_300_800_000) else {
        return NOTHING.to_owned();
    };
    let at = SystemTime::UNIX_EPOCH + Duration::from_millis(millis);
    humantime::format_rfc3339_millis(at)
        .to_string()
        .replace('T', " ")
}

/// Such as `12.3s` or `2h 5m 7s`.
fn lasted(millis: u64) -> String {
    if millis < 60_000 {
        return format!("{:.1}s", Duration::from_millis(millis).as_secs_f64());
    }
    humantime::format_duration(Duration::from_secs(millis / 1_000)).to_string()
}
