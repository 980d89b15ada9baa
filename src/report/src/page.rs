//! Writes `run.html`: steps, operations, node states, leaders, chains and measured values of each scenario on one time axis. The page is a single file, made from the events of the run alone.

use std::{
    collections::{BTreeMap, HashMap},
    path::{Path, PathBuf},
};

use serde::Serialize;

use crate::{
    Attempt, AttemptHistory, ClusterEvent, Event, EventReadError, FinishedStep, History,
    OperationRecord, Reason, RecordedEvent, ReportError, Span, Status, reports::replace,
};

const TEMPLATE: &str = include_str!("page.html");
/// The placeholder in the template for the data.
const DATA: &str = "/*RUN*/";
/// The maximum number of points of one line in a chart.
const POINTS_MAX: u64 = 1_000;

/// A page that could not be written.
#[derive(Debug, thiserror::Error)]
pub enum PageError {
    /// The events cannot be read.
    #[error(transparent)]
    Read(#[from] EventReadError),
    /// The file cannot be written.
    #[error(transparent)]
    Write(#[from] ReportError),
}

/// Writes `run.html` in the run folder `folder` and returns its path. The run may still be running, or may have been killed.
///
/// # Errors
/// Events that cannot be read, or a folder that cannot be written.
pub fn write_page(folder: &Path) -> Result<PathBuf, PageError> {
    let mut actions: HashMap<Attempt, Actions> = HashMap::new();
    let history = History::read_each(folder, |recorded| {
        if let Some(attempt) = &recorded.attempt {
            let actions = actions.entry(attempt.clone()).or_default();
            actions.apply(recorded);
        }
    })?;
    let attempts = history.attempts.into_iter().map(|attempt| {
        let actions = actions.remove(&attempt.attempt).unwrap_or_default();
        PageAttempt::new(attempt, actions)
    });
    let page = Page {
        run: history.run,
        started_at: history.started_at,
        attempts: attempts.collect(),
    };
    let data = serde_json::to_string(&page).expect("all keys are strings");
    // A closing tag in a text would end the script element.
    let text = TEMPLATE.replace(DATA, &data.replace('<', "\\u003c"));
    let path = folder.join("run.html");
    replace(&path, &text)?;
    Ok(path)
}

/// The data of the page. Times are in microseconds since the run began.
#[derive(Serialize)]
struct Page {
    run: String,
    started_at: String,
    attempts: Vec<PageAttempt>,
}

#[derive(Serialize)]
struct PageAttempt {
    title: String,
    status: Option<Status>,
    until_us: u64,
    #[serde(flatten)]
    actions: Actions,
    /// Texts over time, by title and node.
    states: BTreeMap<&'static str, BTreeMap<String, Vec<Span>>>,
    /// Numbers over time, by title and node.
    charts: BTreeMap<String, BTreeMap<String, Vec<Point>>>,
}

/// A time and the value that was true from then on.
type Point = (u64, f64);

#[derive(Serialize)]
struct StepBar {
    line: usize,
    text: String,
    status: Status,
    from_us: u64,
    to_us: u64,
}

#[derive(Serialize)]
struct Mark {
    at_us: u64,
    node: Option<String>,
    text: String,
    is_failure: bool,
    /// Passed assertions have a row of their own, so that they hide no operation.
    is_pass: bool,
}

/// Operations that contradict each other.
#[derive(Serialize)]
struct Contradiction {
    text: String,
    /// The time of the run from which those of the operations count.
    origin_us: u64,
    operations: Vec<OperationRecord>,
}

/// The steps and operations of an attempt.
#[derive(Default, Serialize)]
struct Actions {
    from_us: u64,
    error: Option<String>,
    steps: Vec<StepBar>,
    events: Vec<Mark>,
    anomalies: Vec<Contradiction>,
}

impl Actions {
    fn apply(&mut self, recorded: &RecordedEvent) {
        let at_us = recorded.at_us;
        match &recorded.event {
            Event::AttemptStarted => self.from_us = at_us,
            Event::StepFinished(step) => self.steps.push(StepBar::new(at_us, step)),
            Event::Cluster(
                event @ ClusterEvent::Anomaly {
                    operations,
                    attempt_us,
                    ..
                },
            ) => self.anomalies.push(Contradiction {
                text: event.to_string(),
                origin_us: at_us.saturating_sub(*attempt_us),
                operations: operations.clone(),
            }),
            Event::Cluster(event) => self.events.push(Mark::new(at_us, event)),
            Event::AttemptFinished { reason, .. } => {
                self.error = reason.as_ref().map(Reason::text).map(str::to_owned);
            }
            _ => {}
        }
    }
}

impl StepBar {
    fn new(to_us: u64, step: &FinishedStep) -> Self {
        Self {
            line: step.line,
            text: format!("{} {}", step.keyword, step.text),
            status: step.status,
            from_us: to_us.saturating_sub(step.duration_us),
            to_us,
        }
    }
}

impl Mark {
    fn new(at_us: u64, event: &ClusterEvent) -> Self {
        let node = match event {
            ClusterEvent::Operation { node, .. }
            | ClusterEvent::NodeEnded { node, .. }
            | ClusterEvent::StopCrashed { node, .. }
            | ClusterEvent::Alarm { node, .. } => Some(node.to_string()),
            _ => None,
        };
        let is_pass = matches!(event, ClusterEvent::Passed { .. });
        let is_harmless = matches!(
            event,
            ClusterEvent::Operation { .. }
                | ClusterEvent::Note { .. }
                | ClusterEvent::FaultInjected { .. }
                | ClusterEvent::FaultEnded { .. }
                | ClusterEvent::Links { .. }
                | ClusterEvent::Unknown
        );
        Self {
            at_us,
            node,
            text: event.to_string(),
            is_failure: !is_harmless && !is_pass,
            is_pass,
        }
    }
}

impl PageAttempt {
    fn new(history: AttemptHistory, actions: Actions) -> Self {
        let (from_us, until_us) = (actions.from_us, history.until_us);
        let gap_us = until_us.saturating_sub(from_us) / POINTS_MAX;
        let mut page = Self {
            title: history.title(),
            status: history.status,
            until_us,
            actions,
            states: BTreeMap::new(),
            charts: BTreeMap::new(),
        };
        for (kind, nodes) in history.facts {
            for (node, spans) in nodes {
                page.add(&kind, &node, spans, gap_us);
            }
        }
        page
    }

    fn add(&mut self, kind: &str, node: &str, spans: Vec<Span>, gap_us: u64) {
        let state = match kind {
            "node" => Some(("Nodes", "state")),
            "leader" => Some(("Leader", "leader")),
            "network" => Some(("Network", "faults")),
            _ => None,
        };
        if let Some((title, field)) = state {
            let rows = self.states.entry(title).or_default();
            rows.insert(node.to_owned(), texts(spans, field));
            return;
        }
        for (field, points) in numbers(&spans, gap_us) {
            let chart = self.charts.entry(format!("{kind} {field}")).or_default();
            chart.insert(node.to_owned(), points);
        }
    }
}

/// One field of the values over time, without changes of other fields.
fn texts(spans: Vec<Span>, field: &str) -> Vec<Span> {
    let mut texts: Vec<Span> = Vec::new();
    for mut span in spans {
        span.value = span.value[field].clone();
        match texts.last_mut() {
            Some(last) if last.value == span.value => last.to_us = span.to_us,
            _ => texts.push(span),
        }
    }
    texts
}

/// The numeric fields of the values over time, with at least `gap_us` between two points.
fn numbers(spans: &[Span], gap_us: u64) -> BTreeMap<&str, Vec<Point>> {
    let mut lines: BTreeMap<&str, Vec<Point>> = BTreeMap::new();
    for span in spans {
        let fields = span.value.as_object().into_iter().flatten();
        for (field, value) in fields.filter_map(|(field, value)| Some((field, value.as_f64()?))) {
            let points = lines.entry(field).or_default();
            match points.last_mut() {
                Some(last) if span.from_us - last.0 < gap_us => last.1 = value,
                _ => points.push((span.from_us, value)),
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::Value;

    use super::*;

    /// The data of the page for these events.
    fn page(events: &str) -> Value {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("events.ndjson"), events).unwrap();
        let text = fs::read_to_string(write_page(folder.path()).unwrap()).unwrap();
        let (_, data) = text.split_once("id=\"run\">").unwrap();
        let (data, _) = data.split_once("</script>").unwrap();
        serde_json::from_str(data).unwrap()
    }

    const BEGIN: &str = r#"{"seq":0,"at_us":0,"type":"run_started","version":1,"run":"run-1","started_at":"2026-01-02T03:04:05.000Z","backend":"local"}
{"seq":1,"at_us":0,"type":"scenario_selected","file":"a.feature","line":3,"keyword":"Scenario","name":"</script>"}
{"seq":2,"at_us":10,"scenario":"a.feature:3","attempt":1,"type":"attempt_started"}
"#;

    #[test]
    fn text_cannot_end_the_data() {
        let page = page(BEGIN);
        assert_eq!(page["attempts"][0]["title"], "a.feature:3: </script>");
    }

    #[test]
    fn a_leader_fact_of_another_format_is_not_drawn() {
        let fact = r#"{"seq":3,"at_us":20,"scenario":"a.feature:3","attempt":1,"type":"observed","kind":"leader","value":"A"}"#;
        let page = page(&format!("{BEGIN}{fact}\n"));
        let span = &page["attempts"][0]["states"]["Leader"][""][0];
        assert!(span["from_us"] == 20 && span["value"].is_null(), "{span}");
    }

    #[test]
    fn a_passed_assertion_is_drawn_with_its_evidence_and_not_as_a_failure() {
        let passed = r#"{"seq":3,"at_us":20,"scenario":"a.feature:3","attempt":1,"type":"cluster","what":"passed","assertion":"Then x","evidence":{"sources":["A"],"samples":2,"duration_us":0}}"#;
        let page = page(&format!("{BEGIN}{passed}\n"));
        let mark = &page["attempts"][0]["events"][0];
        assert_eq!(mark["text"], "passed: Then x: 2 samples of A over 0.0 s");
        assert!(mark["is_pass"] == true && mark["is_failure"] == false);
    }

    #[test]
    fn an_hour_of_ten_nodes_is_below_2_mb() {
        let mut events = BEGIN.to_owned();
        for second in 0..3_600_u64 {
            for node in 0..10 {
                let at_us = second * 1_000_000;
                let line = format!(
                    r#"{{"seq":3,"at_us":{at_us},"scenario":"a.feature:3","attempt":1,"type":"observed","kind":"chain","node":"NODE_{node}","value":{{"height":{second},"block":"{second:064x}","final_height":{second},"lag":0}}}}"#
                );
                events += &line;
                events.push('\n');
            }
        }
        let page = page(&events);
        let line = &page["attempts"][0]["charts"]["chain height"]["NODE_3"];
        assert_eq!(line.as_array().unwrap().last().unwrap()[1], 3_599.0);
        let length = page.to_string().len();
        assert!(length < 2_000_000, "{length} bytes");
    }
}
