//! Annotations on GitHub Actions: failures and problems appear at their lines in a pull request.

use std::{env, path::Path};

use miette::Diagnostic as _;
use readable::masked_own;
use trellis_report::FailureReport;

use super::screen::Screen;
use crate::{check::Problem, world::ScenarioKey};

/// The most errors that GitHub keeps of a step.
const ANNOTATIONS_MAX: usize = 10;
const TITLE_CHARS_MAX: usize = 200;
const MESSAGE_CHARS_MAX: usize = 4_000;

/// An error with its `FILE:LINE`.
struct Annotation {
    place: Option<String>,
    title: String,
    message: String,
}

/// Annotates each failed step, or the scenario if no step failed.
pub(super) fn failures(reports: &[(ScenarioKey, FailureReport)], screen: &Screen) {
    let annotation = |(scenario, report): &(ScenarioKey, FailureReport)| {
        let step = report.step.as_ref();
        let again = report.again.as_deref().unwrap_or_default();
        let at = step.map_or_default(|it| format!("{}\n", it.text));
        Annotation {
            place: Some(step.map_or_else(|| scenario.to_string(), |it| it.place.clone())),
            title: report.title.clone(),
            message: format!("{at}{}\nrun again: {again}", report.error),
        }
    };
    print(reports.iter().map(annotation), screen);
}

/// Annotates the problems that the check found.
pub(super) fn problems(problems: &[Problem], screen: &Screen) {
    let annotation = |problem: &Problem| {
        let help = problem.help().map(|help| format!("\n{help}"));
        Annotation {
            place: problem.location.as_ref().map(ToString::to_string),
            title: "Problem in a feature".to_owned(),
            message: format!("{problem}{}", help.unwrap_or_default()),
        }
    };
    print(problems.iter().map(annotation), screen);
}

fn print(annotations: impl Iterator<Item = Annotation>, screen: &Screen) {
    if !readable::is_github_actions() {
        return;
    }
    let mut annotations: Vec<Annotation> = annotations.collect();
    if annotations.len() > ANNOTATIONS_MAX {
        let others = annotations.split_off(ANNOTATIONS_MAX - 1);
        let places = others
            .iter()
            .map(|it| it.place.as_deref().unwrap_or(&it.title));
        annotations.push(Annotation {
            place: None,
            title: format!("{} more", others.len()),
            message: places.collect::<Vec<_>>().join("\n"),
        });
    }
    for annotation in annotations {
        // Other lines of the screen cannot be commands.
        screen.totals(annotation.command());
    }
}

impl Annotation {
    fn command(&self) -> String {
        let place = self.place.as_ref().and_then(|it| it.rsplit_once(':'));
        let place = place.map(|(file, line)| {
            let file = property(&escaped(&in_workspace(file)));
            format!("file={file},line={line},")
        });
        format!(
            "::error {}title={}::{}",
            place.unwrap_or_default(),
            property(&shown(&self.title, TITLE_CHARS_MAX)),
            shown(&self.message, MESSAGE_CHARS_MAX)
        )
    }
}

/// The path of `file` from the root of the checkout, if it is in there.
fn in_workspace(file: &str) -> String {
    let relative = || {
        let workspace = Path::new(&env::var_os("GITHUB_WORKSPACE")?).canonicalize();
        let file = Path::new(file).canonicalize().ok()?;
        let relative = file.strip_prefix(workspace.ok()?).ok()?;
        Some(relative.display().to_string())
    };
    relative().unwrap_or_else(|| file.to_owned())
}

/// Masks first, because a secret that is cut or escaped may not be found.
fn shown(text: &str, chars_max: usize) -> String {
    let text = masked_own(text);
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => escaped(&text[..end]) + "..",
        None => escaped(&text),
    }
}

fn escaped(text: &str) -> String {
    let text = readable::text(text);
    let text = readable::without_workflow_commands(&text);
    text.replace('%', "%25").replace('\n', "%0A")
}

fn property(escaped: &str) -> String {
    escaped.replace(':', "%3A").replace(',', "%2C")
}
