//! Searches all scenarios of a feature, one after the other, each with a table and a share of the time.

use std::{
    fmt,
    path::{Path, PathBuf},
    time::Duration,
};

use readable::counted;

use crate::{
    Arguments, Ending, SearchError, Surroundings,
    error::Extent,
    explore_scenario, first_seed,
    plan::Plans,
    points::Covered,
    scenario::Template,
    table::Runs,
    tags::{CRASH_POINTS, NO_FAULT},
    trial::Trials,
};

/// A scenario with a random step gets this many times the share of one without, which runs only a few times.
const WEIGHT_OF_SEARCH: u32 = 5;

/// What the searches of a series have done so far.
#[derive(Default)]
pub(crate) struct Totals {
    /// The time of their trials, without that of shrinking.
    pub(crate) spent: Duration,
    pub(crate) runs: Runs,
    pub(crate) points: Covered,
    /// The scenarios whose faults have met no write, or whose request makes no file call.
    pub(crate) uncovered: usize,
    /// The scenarios that were left out.
    unsearched: usize,
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.uncovered > 0 {
            write!(f, ", {} not covered", self.uncovered)?;
        }
        if self.unsearched > 0 {
            write!(f, ", {} not searched", self.unsearched)?;
        }
        write!(f, "; {}", self.points.of_runs(self.runs))?;
        if self.points.all > 0 {
            write!(f, ", covering {}", self.points)?;
        }
        Ok(())
    }
}

/// The folder of a scenario, from 1 on, within that of its search.
pub(crate) fn folder_of(number: usize, search: &Path) -> PathBuf {
    search.join(format!("scenario-{number}"))
}

pub(crate) async fn explore_all(
    feature: &Path,
    folder: &Path,
    arguments: &Arguments,
    surroundings: &Surroundings,
) -> Result<Ending, SearchError> {
    let plans = Plans::of(feature, arguments, surroundings).await?;
    let templates = Template::load_all(feature, &plans)?;
    let weight = |it: &Template| {
        // On one node, a random crash is one of its crash points by chance.
        let is_minor = arguments.has_one_node && !it.has_tag(CRASH_POINTS);
        if it.is_directed() || is_minor {
            1
        } else {
            WEIGHT_OF_SEARCH
        }
    };
    let mut weights: u32 = templates.iter().map(weight).sum();
    let count = templates.len();
    let mut totals = Totals::default();
    let first_tables = arguments.resume.iter().map(|it| folder_of(1, it));
    let seed = first_seed(arguments.seed, first_tables);
    let (mut findings, mut obstacles, mut lines) = (Vec::new(), Vec::new(), Vec::new());
    for (number, template) in (1..).zip(templates) {
        let name = readable::line(&template.name);
        let is_over = !findings.is_empty() && !arguments.keep_going;
        if is_over || surroundings.interrupt.is_cancelled() {
            lines.push(format!("{name}: not searched"));
            totals.unsearched += 1;
            continue;
        }
        (surroundings.progress)(&format!("\nscenario {number} of {count}: {name}"));
        // The time that one leaves goes to the later ones.
        let share = arguments.search_for.saturating_sub(totals.spent) / weights * weight(&template);
        weights -= weight(&template);
        let own = |folder: &Path| folder_of(number, folder);
        // A search that is merged may have ended before this scenario.
        let merged = arguments.resume.iter().skip(1);
        let merged = merged.filter(|it| own(it).exists() || !folder_of(1, it).exists());
        let resumed = arguments.resume.first().into_iter().chain(merged);
        let arguments = Arguments {
            crash_points: template.has_tag(CRASH_POINTS),
            search_for: Duration::from_secs(share.as_secs()),
            resume: resumed.map(|it| own(it)).collect(),
            seed: Some(seed),
            ..arguments.clone()
        };
        let has_no_fault = template.has_tag(NO_FAULT);
        let trials = Trials::new(template, own(folder), &arguments, surroundings).await;
        let ending = match trials {
            Ok(mut trials) => Box::pin(explore_scenario(&mut trials, &mut totals)).await,
            Err(error) if has_no_fault => Err(error.affecting(Extent::Series)),
            Err(error) => Err(error),
        };
        let last_line = |text: &str| text.lines().last().unwrap_or_default().to_owned();
        let result = match ending {
            Ok(Ending::Clean(text)) => last_line(&text),
            Ok(Ending::Found(text)) => {
                let (details, result) = text.rsplit_once('\n').unwrap_or_default();
                findings.push(format!("{details}\n"));
                result.to_owned()
            }
            Err(error) if error.extent == Extent::Coverage => {
                totals.uncovered += 1;
                format!("not covered, because {error}")
            }
            Err(error) if error.extent != Extent::Scenario && findings.is_empty() => {
                return Err(error);
            }
            Err(error) => {
                obstacles.push(format!("{name}: {error}\n\n"));
                "no verdict".to_owned()
            }
        };
        lines.push(format!("{name}: {result}"));
    }
    let text = format!(
        "{}{}{}\n",
        obstacles.concat(),
        findings.concat(),
        lines.join("\n")
    );
    let scenarios = format!("{}{totals}", counted(count, "scenario"));
    match (findings.len(), obstacles.len()) {
        (0, 0) if surroundings.interrupt.is_cancelled() => Ok(Ending::Clean(format!(
            "{text}interrupted, with no failure so far in {scenarios}"
        ))),
        (0, 0) if totals.uncovered == count => {
            Err(SearchError::new(format!("{text}no verdict on {scenarios}")))
        }
        (0, 0) => Ok(Ending::Clean(format!("\n{text}no failure in {scenarios}"))),
        (0, others) => Err(SearchError::new(format!(
            "{text}no verdict on {others} of {scenarios}"
        ))),
        (found, _) => Ok(Ending::Found(format!(
            "{text}findings in {found} of {scenarios}"
        ))),
    }
}
