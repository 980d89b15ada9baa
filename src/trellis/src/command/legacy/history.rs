//! `trellis history` of 9009a13: lists and removes records, and shows their views.

use std::{
    io::Write as _,
    path::{Path, PathBuf},
    time::SystemTime,
};

use clap::Args;
use serde_json::{Map, Value, json};
use trellis_report::{AttemptHistory, History, RunFolder};

use super::{
    filter, fold,
    record::{self, About, Condition, Record, millis},
    tables,
    views::{Row, View, Views},
};
use crate::command::{
    StateArguments,
    console::{print_json, print_result},
    exit::Failure,
    history::Arguments,
};

/// The store in a record that 9009a13 wrote.
const STORE: &str = "views/mdbx.dat";
/// The default of `--limit`.
const LIMIT: u16 = 50;

#[derive(Debug, Args)]
pub(crate) struct HistoryOptions {
    /// The record to remove, after `rm`
    #[arg(hide = true, conflicts_with_all = ["json", "html", "scenario", "view", "limit"])]
    removed: Option<String>,
    /// Lists the records of `run --record`
    #[arg(long, hide = true, conflicts_with_all = ["run", "html", "scenario", "view", "limit"])]
    list: bool,
    /// Only this view
    #[arg(long, hide = true, value_enum, conflicts_with = "html")]
    view: Option<View>,
    /// Only entries that satisfy this filter
    #[arg(long, hide = true, value_name = "JSON", requires = "view")]
    filter: Option<String>,
    /// The number of entries of a view
    #[arg(long, hide = true, value_name = "N", conflicts_with = "html", value_parser = clap::value_parser!(u16).range(1..=10_000))]
    limit: Option<u16>,
}

/// Answers a call that is about records or views. Otherwise it returns the run folder to show: `folder`, or that of a record.
pub(crate) fn history(
    state: &StateArguments,
    arguments: &Arguments,
    folder: PathBuf,
) -> Result<Option<PathBuf>, Failure> {
    let options = &arguments.legacy;
    let name = arguments.run.as_deref().map(Path::to_string_lossy);
    let is_run = folder.join("events.ndjson").exists();
    let wants_views = options.view.is_some() || options.limit.is_some();
    let wants_run = arguments.html || arguments.scenario.is_some();
    let lists_by_default = !is_run && !wants_run && options.view.is_none();
    let has_records = || state.folder().is_ok_and(|it| record::records(&it).is_dir());
    match (name.as_deref(), &options.removed) {
        (Some("rm"), Some(name)) => {
            Record::remove(&state.folder()?, name)?;
            print_result(format_args!("the record {name} is removed"))?;
        }
        (_, Some(extra)) => {
            let text = format!("unexpected argument {extra:?}; specify one run");
            return Err(Failure::usage(text));
        }
        (None, _) if options.list || (lists_by_default && has_records()) => {
            list(&state.folder()?, arguments.json)?;
        }
        (Some(name), _) if !is_run && has_records() => {
            let Some(record) = Record::find(&state.folder()?, name)? else {
                return Ok(Some(folder));
            };
            if wants_run {
                return run_folder(&record).map(Some);
            }
            show(&record, read(&record)?, arguments)?;
        }
        _ if is_run && wants_views => {
            let (record, views) = as_record(folder, arguments.scenario.as_deref())?;
            show(&record, views, arguments)?;
        }
        (name, _) => {
            if name.is_none() && has_records() {
                let note = "note: `trellis history --list` lists the records of `run --record`";
                let _ = writeln!(std::io::stderr(), "{note}");
            }
            return Ok(Some(folder));
        }
    }
    Ok(None)
}

fn list(state: &Path, as_json: bool) -> Result<(), Failure> {
    let (records, unreadable) = Record::all(state)?;
    for failure in unreadable {
        // Reported, without hiding the other records.
        let _ = failure.exit();
    }
    if as_json {
        print_json(&records.iter().map(Record::to_json).collect())
    } else if records.is_empty() {
        print_result("nothing is on record; `trellis run SPEC --record` keeps a record")
    } else {
        print_result(readable::text(&tables::records(&records)))
    }
}

fn run_folder(record: &Record) -> Result<PathBuf, Failure> {
    let folder = record::run_folder(&record.folder);
    if folder.is_dir() {
        return Ok(folder);
    }
    Err(Failure::usage(format!(
        "the record {} has no events for --html and --scenario; use --view or --json",
        record.about.run
    )))
}

fn read(record: &Record) -> Result<Views, Failure> {
    let is_live = record.condition == Condition::Live;
    let folder = record::run_folder(&record.folder);
    if folder.join("events.ndjson").exists() {
        let history = History::read(&folder)?;
        let attempt = history.attempts.first();
        let views = attempt.map(|attempt| fold::views(&folder, &history, attempt));
        return Ok(views.transpose()?.unwrap_or_default());
    }
    let store = record.folder.join(STORE);
    if is_live && !store.exists() {
        return Ok(Views::default());
    }
    Views::read(&store, is_live).map_err(|error| record::damaged(&record.folder, STORE, &error))
}

/// The only selected attempt of any run, as a record.
fn as_record(folder: PathBuf, scenario: Option<&str>) -> Result<(Record, Views), Failure> {
    let history = History::read(&folder)?;
    let is_wanted = |it: &&AttemptHistory| it.title().contains(scenario.unwrap_or_default());
    let attempts: Vec<&AttemptHistory> = history.attempts.iter().filter(is_wanted).collect();
    // The last one, if the scenario was retried.
    let is_only = |last: &&&AttemptHistory| attempts.iter().all(|it| it.title() == last.title());
    let Some(attempt) = attempts.last().filter(is_only) else {
        return Err(Failure::usage(format!(
            "views show one scenario, but {} attempts of {} are selected; choose one with --scenario",
            attempts.len(),
            history.run
        )));
    };
    let views = fold::views(&folder, &history, attempt)?;
    let kinds = attempt.facts.keys().filter(|kind| *kind != "node");
    let about = About {
        run: history.run.clone(),
        cluster: attempt.name.clone(),
        observed: kinds.cloned().collect(),
        begun_ms: fold::begun_ms(&history),
        ended_ms: views.itself["ended_ms"].as_u64(),
        how: attempt.status.map(|status| status.to_string()),
        ..About::default()
    };
    let is_live = about.ended_ms.is_none() && RunFolder::is_live(&folder);
    let record = Record {
        condition: Condition::of(is_live, about.ended_ms),
        folder,
        about,
    };
    Ok((record, views))
}

fn show(record: &Record, mut views: Views, arguments: &Arguments) -> Result<(), Failure> {
    let options = &arguments.legacy;
    let mut shown = Vec::new();
    for &view in <View as clap::ValueEnum>::value_variants() {
        if options.view.is_none_or(|wanted| wanted == view) {
            let mut rows = views.rows.remove(&view).unwrap_or_default();
            let has_more = options.select(view, &mut rows)?;
            shown.push((view, rows, has_more));
        }
    }
    let until = until(record, &views.itself);
    if arguments.json {
        let mut all = Map::new();
        for (view, rows, _) in shown {
            all.insert(
                view.name().to_owned(),
                rows.into_iter().map(with_id).collect(),
            );
        }
        let mut whole = record.to_json();
        whole["until_ms"] = json!(until);
        whole["gaps"] = views.itself["gaps"].clone();
        whole["views"] = all.into();
        return print_json(&whole);
    }
    let mut parts = vec![tables::heading(record, &views.itself)];
    shown.retain(|(_, rows, _)| options.view.is_some() || !rows.is_empty());
    for (view, rows, has_more) in &shown {
        let table = match &rows[..] {
            [] => options.why_empty(*view, &record.about),
            rows => tables::view(*view, rows, until),
        };
        let more = if *has_more {
            "\nthere are more; --limit shows them"
        } else {
            ""
        };
        parts.push(format!("{}\n{table}{more}", view.name()));
    }
    if shown.is_empty() {
        parts.push("nothing was observed yet".to_owned());
    }
    print_result(readable::text(&parts.join("\n\n")))
}

impl HistoryOptions {
    /// Applies the filter and the limit, which keeps the newest entries of a view with times. Returns whether it removed any.
    fn select(&self, view: View, rows: &mut Vec<Row>) -> Result<bool, Failure> {
        if let Some(text) = &self.filter {
            let filter: Value = serde_json::from_str(text)
                .map_err(|error| Failure::usage(format!("--filter is not JSON: {error}")))?;
            let admits = |row: &Row| filter::admits("filter", &filter, row).map_err(Failure::usage);
            // A view without entries must not hide a mistake.
            admits(&Row::default())?;
            for row in std::mem::take(rows) {
                if admits(&row)? {
                    rows.push(row);
                }
            }
        }
        let limit = usize::from(self.limit.unwrap_or(LIMIT));
        let surplus = rows.len().saturating_sub(limit);
        if let Some(time) = view.time() {
            rows.sort_by_key(|row| row.view[time].as_u64());
            rows.drain(..surplus);
        }
        rows.truncate(limit);
        Ok(surplus > 0)
    }

    fn why_empty(&self, view: View, about: &About) -> String {
        match view {
            _ if self.filter.is_some() => "no entry satisfies the filter".to_owned(),
            View::Nodes => "no node was seen: the record ended before the cluster was up".into(),
            _ if about.observed.is_empty() => "only nodes were observed".to_owned(),
            _ => format!(
                "nothing of that kind was seen; observed besides the nodes: {}",
                about.observed.join(", ")
            ),
        }
    }
}

fn with_id(mut row: Row) -> Value {
    if let Some(members) = row.view.as_object_mut() {
        members.insert("id".to_owned(), row.id.into());
    }
    row.view
}

/// The end of open spans: now, the end of the record, or its last event.
fn until(record: &Record, itself: &Value) -> u64 {
    let (about, seen) = (&record.about, itself["seen_ms"].as_u64());
    let until = match record.condition {
        Condition::Live => Some(millis(SystemTime::now())),
        Condition::Ended => itself["ended_ms"].as_u64().or(seen),
        Condition::Killed => seen,
    };
    until.unwrap_or(about.begun_ms)
}
