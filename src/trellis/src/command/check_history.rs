//! `trellis check-history`: checks a stored history of clients, or one of Jepsen.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, Read as _},
    path::{Path, PathBuf},
};

use clap::Args;
use trellis_sessions::kv::consistency::{
    Action, Anomaly, ClientKind, Gap, History, InitialValue, Isolation, Outcome, Violation,
    import_edn,
};

use super::{
    console::print_result,
    exit::{FAILED, Failure},
};

/// The size limit of a file in EDN.
const EDN_BYTES_MAX: u64 = 512 << 20;
/// An imported history with fewer successes gets a note.
const FEW_SUCCESSES: u64 = 100;

/// Checks a history of clients, from a run or from Jepsen.
///
/// Exit code: 0 no violation, 1 a violation or too little evidence, 2 an invalid file.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The history.ndjson in the folder of a scenario, or a file of Jepsen whose name ends in .edn
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The level that its transactions must have, such as "snapshot isolated" [default: the one that the scenario claimed, or serializable]
    #[arg(long, value_name = "LEVEL")]
    isolation: Option<Isolation>,
    /// The value with which each register of a file in EDN begins, such as 0 [default: nil]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    initial_value: Option<InitialValue>,
}

/// What the checker of a history says.
struct Judgement {
    /// Such as `linearizable`.
    property: String,
    violations: Vec<String>,
    /// A value that no operation has written, and that a register may have had from the start.
    likely_initial: Option<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let is_imported = arguments
        .file
        .extension()
        .is_some_and(|it| it.eq_ignore_ascii_case("edn"));
    let (history, mut notes) = if is_imported {
        import(&arguments.file, arguments.initial_value.clone())?
    } else {
        (read(&arguments.file)?, Vec::new())
    };
    if arguments.initial_value.is_some() && !(is_imported && history.kind() == ClientKind::Keys) {
        return Err(Failure::usage(
            "--initial-value needs a history of registers in EDN",
        ));
    }
    let mut lines: Vec<String> = Vec::new();
    let mut successes = 0;
    for (node, counts) in history.counts_since(0) {
        successes += counts.successes();
        lines.push(if is_imported {
            format!(
                "{successes} operations ok, {} failed, {} unknown",
                counts.failed, counts.unknown
            )
        } else {
            format!("{node}: {counts}")
        });
    }
    let Judgement {
        property,
        violations,
        likely_initial,
    } = judge(&history, arguments.isolation, &mut lines)?;
    let lost = history.lost_writes();
    lines.extend(history.losses().map(|it| it.to_string()));
    lines.extend(violations.iter().cloned());
    match history.final_reads() {
        // That format has none.
        0 if is_imported => {}
        0 => lines.push("not checked for lost writes: the history has no final reads".to_owned()),
        reads => lines.push(format!(
            "{} of {reads} final reads lack a write",
            lost.len().min(reads)
        )),
    }
    if let unanswered @ 1.. = history.unanswered_final_reads() {
        lines.push(format!(
            "not checked: {unanswered} final reads without a result"
        ));
    }
    if is_imported && violations.is_empty() && successes < FEW_SUCCESSES {
        notes.push("the history is small, so it says little about its system".to_owned());
    }
    if let Some(value) = likely_initial.filter(|_| is_imported) {
        notes.push(format!(
            "{value} was seen before any write had ended; if the registers begin with it, pass that value as --initial-value"
        ));
    }
    lines.extend(notes.iter().map(|note| format!("note: {note}")));
    print_result(readable::text(&lines.join("\n")))?;
    // The rules of evidence belong to the claim of a scenario.
    let gap = match history.unchecked_keys().next() {
        Some(key) => Some(Gap::UncheckedKey(key.to_owned()).to_string()),
        None if is_imported => {
            (successes == 0).then(|| "too little evidence: no operation succeeded".to_owned())
        }
        None => history.stored_gap().map(|it| it.to_string()),
    };
    let problem = match gap {
        _ if !violations.is_empty() => format!("the history is not {property}"),
        _ if !lost.is_empty() => "acknowledged writes are lost".to_owned(),
        Some(gap) => gap,
        None => {
            return print_result(format!(
                "the history of {} operations is {property}",
                history.len()
            ));
        }
    };
    Err(Failure::new(FAILED, problem))
}

/// Also returns the notes of the reader.
fn import(path: &Path, initial: Option<InitialValue>) -> Result<(History, Vec<String>), Failure> {
    let shown = path.display();
    let unreadable = |error| Failure::usage(format!("cannot read {shown}: {error}"));
    let file = File::open(path).map_err(unreadable)?;
    let length = file.metadata().map_err(unreadable)?.len();
    let mut bytes = Vec::new();
    // A pipe has no length.
    if length > EDN_BYTES_MAX
        || file
            .take(EDN_BYTES_MAX + 1)
            .read_to_end(&mut bytes)
            .map_err(unreadable)? as u64
            > EDN_BYTES_MAX
    {
        return Err(Failure::usage(format!(
            "{shown} has more than {} MiB; check its keys in separate files",
            EDN_BYTES_MAX >> 20
        )));
    }
    let text = str::from_utf8(&bytes).map_err(|error| {
        let line = bytes[..error.valid_up_to()]
            .split(|it| *it == b'\n')
            .count();
        Failure::usage(format!(
            "{shown}: line {line}: invalid UTF-8; save the file in that encoding"
        ))
    })?;
    import_edn(text, initial)
        .map_err(|error| Failure::usage(readable::text(&format!("{shown}: {error}")).into_owned()))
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
        kind if kind != ClientKind::Transactions && isolation.is_some() && !history.is_empty() => {
            return Err(Failure::usage(
                "--isolation needs a history with transactions",
            ));
        }
        kind @ (ClientKind::Logs | ClientKind::Queues) => {
            let found = if kind == ClientKind::Logs {
                history.log_violations()
            } else {
                history.queue_violations()
            };
            let undelivered = history.undelivered();
            notes.extend((undelivered.messages > 0).then(|| undelivered.to_string()));
            for violation in found {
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
        likely_initial: of_keys.iter().find_map(|it| likely_initial(history, it)),
    })
}

/// The phantom value of `violation`, if it was seen before any write of its key had ended.
fn likely_initial(history: &History, violation: &Violation) -> Option<String> {
    if violation.anomaly != Anomaly::PhantomValue {
        return None;
    }
    let of_key = history
        .operations()
        .filter(|it| it.key == violation.key && it.outcome == Outcome::Ok);
    let writes = of_key.filter(|it| !matches!(it.action, Action::Read { .. }));
    let written_us = writes.filter_map(|it| it.end_us).min().unwrap_or(u64::MAX);
    let mut early = violation
        .operations
        .iter()
        .filter(|it| it.begin_us < written_us);
    early.find_map(|operation| match &operation.action {
        Action::Read { value: Some(seen) } | Action::Cas { old: seen, .. } => {
            Some(seen.to_string())
        }
        _ => None,
    })
}
