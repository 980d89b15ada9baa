//! Shrinks the first failure of each symptom, and lists all failures of a table.

use std::fmt::Write as _;

use readable::{abridged, counted};

use crate::{
    SearchError, points,
    search::Found,
    seeds,
    table::{Entry, Row, Table, Trial},
    trial::Trials,
};

/// The most trials that are named for one symptom.
const NAMED_MAX: usize = 10;

/// Enters a finding for `found`, or withdraws it if it came only from a shortened wait. Returns whether it stands.
pub(crate) async fn shrink(
    trials: &Trials,
    table: &mut Table,
    found: Found,
) -> Result<bool, SearchError> {
    let symptom = found.symptom.clone();
    let text = match found.trial {
        Trial::Crashes(_) | Trial::Profile(_) => {
            Box::pin(points::shrink(trials, table.rows(), found)).await?
        }
        Trial::Outage(outage) => Box::pin(seeds::shrink_outage(trials, outage, found.run)).await?,
        Trial::Seed(_) => Box::pin(seeds::shrink(trials, found.run)).await?,
    };
    let stands = text.is_some();
    match text {
        // It may be neither shrunk nor confirmed, which is left to the next search with this table.
        Some(text) if trials.interrupt.is_cancelled() => {
            table.add_unsaved(Entry::Finding { symptom, text });
        }
        Some(text) => table.add(Entry::Finding { symptom, text })?,
        None => table.add(Entry::Withdrawal { symptom })?,
    }
    Ok(stands)
}

/// A paragraph for each symptom; empty if no trial has failed.
pub(crate) fn list(trials: &Trials, table: &Table) -> String {
    let mut text = String::new();
    // Writing to a string cannot fail.
    for (symptom, rows) in table.failures() {
        let _ = match table.finding(symptom) {
            Some(finding) => writeln!(text, "{finding}"),
            None => writeln!(text, "{}", unshrunk(trials, symptom, rows[0])),
        };
        if rows.len() > 1 {
            let names = abridged(rows.iter().map(|row| name(&row.trial)), "\n  ", NAMED_MAX);
            let _ = writeln!(
                text,
                "{} failed in this way:\n  {names}",
                counted(rows.len(), "trial")
            );
        }
        text.push('\n');
    }
    text
}

/// For a failure whose search has ended before it was shrunk.
fn unshrunk(trials: &Trials, symptom: &str, row: &Row) -> String {
    let folder = row.folder.as_ref();
    let run = folder.map(|folder| format!("\nits failed run: {}", folder.display()));
    format!(
        "{}\nNot shrunk, because its search has ended early. Its trial: {}{}",
        trials.template.headline(row.seed, symptom),
        name(&row.trial),
        run.unwrap_or_default()
    )
}

fn name(trial: &Trial) -> String {
    match trial {
        Trial::Seed(seed) => format!("seed {seed}"),
        Trial::Profile(_) => "no crash point".to_owned(),
        Trial::Outage(outage) => outage.to_string(),
        Trial::Crashes(crashes) => readable::line(&crashes.to_string()),
    }
}
