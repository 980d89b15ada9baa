//! `trellis check-history`: checks a stored history of clients, or one of Jepsen.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, Read as _},
    path::{Path, PathBuf},
};

use clap::Args;
use trellis_sessions::{
    Claim, Found, Judgement,
    kv::consistency::{
        Action, Anomaly, ClientKind, Gap, History, InitialValue, Isolation, Outcome, Violation,
        import_edn,
    },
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

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let extension = arguments.file.extension();
    let is_imported = extension.is_some_and(|it| it.eq_ignore_ascii_case("edn"));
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
    let has_transactions = history.kind() == ClientKind::Transactions;
    if arguments.isolation.is_some() && !has_transactions && !history.is_empty() {
        return Err(Failure::usage(
            "--isolation needs a history with transactions",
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
    // The rules of evidence belong to the claim of a scenario.
    let gap = match history.unchecked_keys().next() {
        Some(key) => Some(Gap::UncheckedKey(key.to_owned()).to_string()),
        None if is_imported => {
            (successes == 0).then(|| "too little evidence: no operation succeeded".to_owned())
        }
        None => history.stored_gap().map(|it| it.to_string()),
    };
    let chosen = arguments.isolation.or(history.claimed_isolation());
    let isolation = chosen.unwrap_or(Isolation::SERIALIZABLE);
    let judgement = history.judge(Claim::Stored(isolation), gap.map_or(Ok(()), Err));
    let found = match &judgement {
        Judgement::Refuted(found) => &found[..],
        _ => &[],
    };
    let violation = found.iter().find(|it| !matches!(it, Found::Losses(_)));
    let property = match (history.kind(), violation) {
        // Transactions have a report of their own, so such a violation is one of single keys.
        (ClientKind::Keys, _) | (ClientKind::Transactions, Some(Found::Violation(_))) => {
            "linearizable".to_owned()
        }
        (ClientKind::Transactions, _) => isolation.to_string(),
        _ => {
            lines.extend(allowances(&history));
            "consistent".to_owned()
        }
    };
    lines.extend(found.iter().map(ToString::to_string));
    match history.final_reads() {
        // That format has none.
        0 if is_imported => {}
        0 => lines.push("not checked for lost writes: the history has no final reads".to_owned()),
        reads => lines.push(format!(
            "{} of {reads} final reads lack a write",
            history.lost_writes().len().min(reads)
        )),
    }
    if let unanswered @ 1.. = history.unanswered_final_reads() {
        lines.push(format!(
            "not checked: {unanswered} final reads without a result"
        ));
    }
    if is_imported && violation.is_none() && successes < FEW_SUCCESSES {
        notes.push("the history is small, so it says little about its system".to_owned());
    }
    let initial_of = |found: &Found| likely_initial(&history, found.first());
    if is_imported && let Some(value) = found.iter().find_map(initial_of) {
        notes.push(format!(
            "{value} was seen before any write had ended; if the registers begin with it, pass that value as --initial-value"
        ));
    }
    lines.extend(notes.iter().map(|note| format!("note: {note}")));
    print_result(readable::text(&lines.join("\n")))?;
    let problem = match &judgement {
        Judgement::Refuted(_) if violation.is_some() => format!("the history is not {property}"),
        Judgement::Refuted(_) => "acknowledged writes are lost".to_owned(),
        Judgement::Gap(gap) => gap.clone(),
        Judgement::Pass(()) => {
            let count = history.len();
            return print_result(format!("the history of {count} operations is {property}"));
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
    if length <= EDN_BYTES_MAX {
        let mut limited = file.take(EDN_BYTES_MAX + 1);
        limited.read_to_end(&mut bytes).map_err(unreadable)?;
    }
    // A pipe has no length.
    if length.max(bytes.len() as u64) > EDN_BYTES_MAX {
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

/// What is allowed of messages, but worth knowing.
fn allowances(history: &History) -> Vec<String> {
    let undelivered = history.undelivered();
    let mut lines = Vec::from_iter((undelivered.messages > 0).then(|| undelivered.to_string()));
    let is_double = |it: &Violation| it.anomaly == Anomaly::DoubledWrite;
    if !history.forbids_doubles() && history.anomalies().iter().any(is_double) {
        lines.push("allowed: a doubled write".to_owned());
    }
    lines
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
