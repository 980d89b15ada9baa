//! The searches of `trellis explore` and `trellis crash-test`. Only the crate `trellis` uses this one, which can change in any release.
//!
//! A strategy, of `seeds` or of crash `points`, chooses trials. The loop in `search` runs each as a call of `trellis test`, or as the check of a saved state, and enters its outcome into the `table`.
//! In the end, the first failure of each symptom is shrunk. A `series` does all that for each scenario of a feature, such as the `standard` one.

mod arguments;
mod call;
mod choice;
mod crash_test;
mod error;
mod findings;
mod order;
mod outages;
mod plan;
mod points;
mod promises;
mod scenario;
mod search;
mod seeds;
mod series;
mod shrink;
mod standard;
mod subject;
mod table;
mod tags;
mod trial;
mod verdict;

use std::{path::PathBuf, time::Instant};

use readable::counted;
use tokio_util::sync::CancellationToken;
use trellis_sessions::Trial;
use trellis_settings::RunSettings;

pub use self::{
    arguments::Arguments,
    crash_test::{CrashFault, CrashTest, crash_test},
    error::SearchError,
};
use self::{
    points::{Actions, Points},
    scenario::Template,
    search::{Search, Strategy, without_result},
    seeds::Seeds,
    series::Totals,
    subject::Subject,
    table::{Outcome, Row, Runs, Table},
    trial::{Trials, unique_name},
};

/// What a search gets from its command.
#[derive(Debug)]
pub struct Surroundings {
    /// The folder of all runs.
    pub out: PathBuf,
    /// The folder with the run ledgers.
    pub state_folder: PathBuf,
    /// The value of `--state`, which is passed on to each trial.
    pub state: Option<PathBuf>,
    /// The file of settings, likewise.
    pub config: Option<PathBuf>,
    /// The options that variables stand for.
    pub variables: RunSettings,
    /// Ends the search early.
    pub interrupt: CancellationToken,
    /// Prints a line of progress.
    pub progress: fn(&str),
}

/// The result of a search, with its last lines.
#[derive(Debug)]
pub enum Ending {
    /// No trial has failed.
    Clean(String),
    /// At least one has, perhaps in an earlier search with the same table.
    Found(String),
}

/// Runs a search to its end.
///
/// # Errors
/// A scenario that cannot be explored, or a search that has reached too little.
pub async fn explore(
    arguments: &Arguments,
    surroundings: Surroundings,
) -> Result<Ending, SearchError> {
    arguments
        .resume
        .iter()
        .try_for_each(|it| table::require_folder(it))?;
    let folder = if let Some(resumed) = arguments.resume.first() {
        resumed.clone()
    } else {
        let fresh = surroundings.out.join(format!("explore-{}", unique_name()));
        trellis_report::hide_from_git(&fresh).map_err(error::cannot_write(&fresh))?;
        fresh
    };
    match &arguments.feature {
        Some(feature) if arguments.all => {
            Box::pin(series::explore_all(
                feature.as_ref(),
                &folder,
                arguments,
                &surroundings,
            ))
            .await
        }
        Some(selected) => {
            let has_choices = !arguments.only.is_empty() || !arguments.skip.is_empty();
            if has_choices && !arguments.crash_points {
                return Err(SearchError::new("--only and --skip need --crash-points"));
            }
            let template = Template::load(selected, arguments, &surroundings).await?;
            let mut trials = Trials::new(template, folder, arguments, &surroundings).await?;
            explore_scenario(&mut trials, &mut Totals::default()).await
        }
        None => Box::pin(standard::explore(&folder, arguments, &surroundings)).await,
    }
}

/// Adds its work to the `totals`.
async fn explore_scenario(trials: &mut Trials, totals: &mut Totals) -> Result<Ending, SearchError> {
    let template = &trials.template;
    trials.arguments = trials.arguments.completed_for(template, &trials.system)?;
    let trials = &*trials;
    let arguments = &trials.arguments;
    let actions = arguments.crash_points.then(|| Actions::of(trials));
    let actions = actions.transpose()?;
    let has_claims = !template.repeated_claims().is_empty() || trials.system.has_only_checks();
    if actions.is_some() && template.allows_restart() && !has_claims {
        trials.say("note: no claim about all data follows the random step, so a second start shows only that the node starts; add one such as `no acknowledged write is lost`");
    }
    let mut table = open_table(trials)?;
    let seed = arguments.seed.unwrap_or(table.first_seed);
    let only_merges = arguments.search_for.is_zero() && !table.rows().is_empty();
    if actions.is_some() && !only_merges {
        points::try_request(trials, seed).await?;
    }
    loop {
        let rows = table.rows();
        let mut strategy: Box<dyn Strategy> = match actions {
            Some(actions) => Box::new(Points::new(trials, actions, seed, rows)?),
            None => Box::new(Seeds::new(trials, seed, rows)),
        };
        let mut search = Search::new(trials, &mut table, &mut *strategy);
        let began = Instant::now();
        let mut searched = search.run().await;
        totals.spent += began.elapsed();
        if searched.is_ok() {
            searched = search.recall().await;
        }
        let mut has_withdrawn = false;
        for found in search.found {
            match findings::shrink(trials, &mut table, found).await {
                Ok(stands) => has_withdrawn |= !stands,
                Err(error) => searched = searched.and(Err(error)),
            }
        }
        if !has_withdrawn || searched.is_err() || trials.interrupt.is_cancelled() {
            return end(trials, &table, &*strategy, searched, totals);
        }
        trials.say("these writes were late, not lost; searching again with the full waits");
    }
}

fn open_table(trials: &Trials) -> Result<Table, SearchError> {
    let arguments = &trials.arguments;
    let subject = Subject::of(&trials.template, &trials.system, arguments)?;
    let seed = first_seed(arguments.seed, arguments.resume.iter().cloned());
    let others = arguments.resume.get(1..).unwrap_or_default();
    let table = Table::open(&trials.folder, others, &subject, seed)?;
    trials.say(format_args!(
        "the table of this search is in {}, and has {} so far",
        trials.folder.display(),
        Runs::of(table.rows())
    ));
    Ok(table)
}

/// The `given` one, or else that of the first of the `resumed` tables, or else a random one.
fn first_seed(given: Option<u64>, mut resumed: impl Iterator<Item = PathBuf>) -> u64 {
    given
        .or_else(|| resumed.find_map(|folder| table::first_seed_in(&folder)))
        .unwrap_or_else(|| fastrand::u32(..).into())
}

/// Lists the failures, and ends with what the table covers. Failures count even if the search could not go on.
fn end(
    trials: &Trials,
    table: &Table,
    strategy: &dyn Strategy,
    searched: Result<(), SearchError>,
    totals: &mut Totals,
) -> Result<Ending, SearchError> {
    let failures = findings::list(trials, table);
    let obstacle = match searched {
        Ok(()) => String::new(),
        Err(error) if failures.is_empty() => return Err(error),
        Err(error) => format!("{error}\n\n"),
    };
    let rows = table.rows();
    let conclusion = strategy.conclude(rows)?;
    totals.runs.add(rows);
    totals.points += conclusion.points;
    if let Some((count, reason)) = without_result(rows) {
        trials.say(format_args!(
            "{count} without a result, most often because {reason}"
        ));
    }
    let covered = conclusion.covered;
    if !failures.is_empty() {
        let symptoms = counted(table.failures().len(), "finding");
        return Ok(Ending::Found(format!(
            "{obstacle}{failures}{symptoms} in {covered}"
        )));
    }
    if trials.interrupt.is_cancelled() {
        return Ok(Ending::Clean(format!("interrupted after {covered}")));
    }
    let is_pass = |row: &Row| row.outcome == Outcome::Passed && !row.is_profile();
    let is_empty = |row: &Row| row.reach.is_some_and(|it| it.is_empty);
    let is_vacuous = |row: &Row| !is_pass(row) || is_empty(row);
    if trials.template.is_directed() && rows.iter().any(is_empty) && rows.iter().all(is_vacuous) {
        totals.uncovered += 1;
        return Ok(Ending::Clean(format!(
            "not covered, because no write was acknowledged during its fault in {covered}"
        )));
    }
    let without_pass = (!rows.iter().any(is_pass)).then(|| "no trial has had a result".to_owned());
    match conclusion.futility.or(without_pass) {
        Some(futility) => Err(SearchError::new(format!(
            "{futility}\nno verdict after {covered}"
        ))),
        None => Ok(Ending::Clean(format!("no failure in {covered}"))),
    }
}

/// Makes the process of a trial release its nodes and end if its search is killed.
pub fn end_with_search() {
    if Trial::current().is_some() {
        trellis_os::own_process::end_with_parent();
    }
}
