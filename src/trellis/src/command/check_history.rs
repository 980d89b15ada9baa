//! `trellis check-history`: checks a stored history of clients again.

use std::{fs, path::PathBuf};

use clap::Args;
use trellis_sessions::kv::consistency::History;

use super::{
    console::print_result,
    exit::{FAILED, Failure},
};

/// Checks a history of clients again, for linearizability and lost writes.
///
/// Exit code: 0 no violation, 1 a violation or too little evidence, 2 an invalid file.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The history.ndjson in the folder of a scenario
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let path = arguments.file.display();
    let text = fs::read_to_string(&arguments.file);
    let text = text.map_err(|error| Failure::usage(format!("cannot read {path}: {error}")))?;
    let history = History::from_lines(text.lines());
    let history = history.map_err(|error| Failure::usage(format!("{path}: {error}")))?;
    let mut lines: Vec<String> = Vec::new();
    for (node, counts) in history.counts_since(0) {
        lines.push(format!("{node}: {counts}"));
    }
    for key in history.unchecked_keys() {
        lines.push(format!("not checked: key {key:?}, whose values repeat"));
    }
    let (violations, lost) = (history.violations(), history.lost_writes());
    lines.extend(
        violations
            .iter()
            .chain(lost.first())
            .map(ToString::to_string),
    );
    lines.push(match history.final_reads() {
        0 => "not checked for lost writes: the history has no final reads".to_owned(),
        reads => format!("{} of {reads} final reads lack a write", lost.len()),
    });
    if let unanswered @ 1.. = history.unanswered_final_reads() {
        lines.push(format!(
            "not checked: {unanswered} final reads without a result"
        ));
    }
    print_result(readable::text(&lines.join("\n")))?;
    let problem = match history.stored_gap() {
        _ if !violations.is_empty() => "the history is not linearizable".to_owned(),
        _ if !lost.is_empty() => "acknowledged writes are lost".to_owned(),
        Some(gap) => gap.to_string(),
        None => {
            let count = history.judged_len();
            let rest = match history.len() - count {
                0 => String::new(),
                rest => format!("; {rest} more were not checked"),
            };
            return print_result(format!(
                "the history of {count} operations is linearizable{rest}"
            ));
        }
    };
    Err(Failure::new(FAILED, problem))
}
