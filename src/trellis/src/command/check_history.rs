//! `trellis check-history`: checks a stored history of clients again.

use std::{
    fs::File,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
};

use clap::Args;
use trellis_sessions::kv::consistency::{Anomaly, ClientKind, History, Isolation};

use super::{
    console::print_result,
    exit::{FAILED, Failure},
};

/// Checks a history of clients again: its keys, transactions or logs, and its final reads.
///
/// Exit code: 0 no violation, 1 a violation or too little evidence, 2 an invalid file.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The history.ndjson in the folder of a scenario
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The level that its transactions must have, such as "snapshot isolated" [default: the one that the scenario claimed, or serializable]
    #[arg(long, value_name = "LEVEL")]
    isolation: Option<Isolation>,
}

/// What the checker of a history says.
struct Judgement {
    /// Such as `linearizable`.
    property: String,
    violations: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let history = read(&arguments.file)?;
    let mut lines: Vec<String> = Vec::new();
    for (node, counts) in history.counts_since(0) {
        lines.push(format!("{node}: {counts}"));
    }
    for key in history.unchecked_keys() {
        lines.push(format!(
            "not checked: key {key:?}, which was deleted, or whose values repeat"
        ));
    }
    let Judgement {
        property,
        violations,
    } = judge(&history, arguments.isolation, &mut lines)?;
    let lost = history.lost_writes();
    lines.extend(history.losses().map(|it| it.to_string()));
    lines.extend(violations.iter().cloned());
    lines.push(match history.final_reads() {
        0 => "not checked for lost writes: the history has no final reads".to_owned(),
        reads => format!(
            "{} of {reads} final reads lack a write",
            lost.len().min(reads)
        ),
    });
    if let unanswered @ 1.. = history.unanswered_final_reads() {
        lines.push(format!(
            "not checked: {unanswered} final reads without a result"
        ));
    }
    print_result(readable::text(&lines.join("\n")))?;
    let problem = match history.stored_gap() {
        _ if !violations.is_empty() => format!("the history is not {property}"),
        _ if !lost.is_empty() => "acknowledged writes are lost".to_owned(),
        Some(gap) => gap.to_string(),
        None => {
            let count = history.judged_len();
            let rest = match history.len() - count {
                0 => String::new(),
                rest => format!("; {rest} more were not checked"),
            };
            return print_result(format!(
                "the history of {count} operations is {property}{rest}"
            ));
        }
    };
    Err(Failure::new(FAILED, problem))
}

fn read(path: &Path) -> Result<History, Failure> {
    let shown = path.display();
    let unreadable = |error| Failure::usage(format!("cannot read {shown}: {error}"));
    let (file, mut failure) = (File::open(path).map_err(unreadable)?, None);
    let lines = BufReader::new(file).lines();
    let lines = lines.map_while(|line| line.map_err(|error| failure = Some(error)).ok());
    let history = History::from_lines(lines);
    match failure {
        Some(error) => Err(unreadable(error)),
        None => history.map_err(|error| Failure::usage(format!("{shown}: {error}"))),
    }
}

/// Adds what is allowed, but worth knowing, to `notes`.
fn judge(
    history: &History,
    isolation: Option<Isolation>,
    notes: &mut Vec<String>,
) -> Result<Judgement, Failure> {
    let of_keys = history.violations();
    let mut violations: Vec<String> = of_keys.iter().map(ToString::to_string).collect();
    let property = match history.kind() {
        ClientKind::Transactions if violations.is_empty() => {
            let isolation = isolation.or(history.claimed_isolation());
            let isolation = isolation.unwrap_or(Isolation::SERIALIZABLE);
            let report = history.check_transactions(isolation);
            violations.extend(report.violations.first().map(|_| report.to_string()));
            isolation.to_string()
        }
        kind if kind != ClientKind::Transactions && isolation.is_some() => {
            return Err(Failure::usage(
                "--isolation needs a history with transactions",
            ));
        }
        ClientKind::Logs => {
            for violation in history.log_violations() {
                match violation.anomaly {
                    Anomaly::LostWrite => {}
                    Anomaly::DoubledWrite if !history.forbids_doubles() => {
                        notes.push("allowed: a doubled write".to_owned());
                    }
                    _ => violations.push(violation.to_string()),
                }
            }
            "consistent".to_owned()
        }
        _ => "linearizable".to_owned(),
    };
    Ok(Judgement {
        property,
        violations,
    })
}
