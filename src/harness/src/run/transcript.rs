//! The lines of one attempt: its heading, steps, notes and evidence.

use std::{
    fmt, iter,
    panic::{AssertUnwindSafe, resume_unwind},
    sync::Arc,
    time::{Duration, Instant},
};

use console::{Style, measure_text_width, pad_str};
use cucumber::{gherkin::Step, step};
use futures::{FutureExt as _, future::LocalBoxFuture};
use readable::{masked, masked_own};
use trellis_bootstrap::Progress;
use trellis_report::ClusterEvent;
use trellis_sessions::StepResult;

use super::{attempt::AttemptKey, board::Board, log_lines, states};
use crate::world::{Extension, ScenarioRef, TrellisWorld, begin_step, only_starts, with_keyword};

/// The kind of the fact that the failed step was to start nodes. A search tells failures apart by it.
pub const FAILED_START: &str = "failed_start";
/// The kind of the fact with the failure report of a trial, without the command that runs it again.
pub const TRIAL_REPORT: &str = "trial_report";
/// The kind of the fact that names the failed step within a phrase of an application file.
pub const FAILED_INNER_STEP: &str = "failed_inner_step";

/// The options that affect the lines.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Look {
    pub(crate) is_colored: bool,
    /// 1 adds evidence, 2 doc strings too.
    pub(crate) verbose: u8,
}

/// Writes the lines of an attempt to the board.
#[derive(Clone)]
pub(super) struct Transcript {
    board: Arc<Board>,
    key: AttemptKey,
    look: Look,
    /// The indentation of its heading.
    indent: usize,
}

impl Extension for Transcript {}

/// The time of the last journal entry whose evidence is shown.
#[derive(Default)]
struct Shown(Option<Duration>);

impl Extension for Shown {}

impl Transcript {
    /// Begins the attempt `key` of `target`. `suffix` follows its name.
    pub(super) fn begin(
        board: Arc<Board>,
        key: AttemptKey,
        target: ScenarioRef<'_>,
        suffix: &str,
        look: Look,
    ) -> Self {
        let heading = |indent: usize, keyword: &str, name: &str, place: &str| {
            let name = readable::line(&format!("{keyword}: {name}"));
            let place = look.paint(Style::new().dim(), &readable::line(place));
            let name = look.paint(Style::new().bold(), name.trim_end());
            format!("{:indent$}{name}{place}", "")
        };
        let (feature, scenario) = (target.feature, target.scenario);
        let file = format!("  ({})", key.scenario.feature.display());
        let mut headings = vec![heading(0, &feature.keyword, &feature.name, &file)];
        headings.extend(target.rule.map(|it| heading(2, &it.keyword, &it.name, "")));
        let indent = 2 * headings.len();
        let place = format!("  (line {}{suffix})", key.scenario.line);
        let own = heading(indent, &scenario.keyword, &scenario.name, &place);
        board.begin(key.clone(), headings, own);
        Self {
            board,
            key,
            look,
            indent,
        }
    }

    /// Sets the activity that the status shows.
    pub(super) fn set_step(&self, text: &str) {
        self.board.set_step(&self.key, text.to_owned());
    }

    /// Adds a line with the mark of a result.
    pub(super) fn result(&self, has_passed: bool, text: &str) {
        let (mark, style) = if has_passed {
            ('✔', Style::new().green())
        } else {
            ('✘', Style::new().red())
        };
        let line = format!("{mark}  {}", readable::line(text));
        let (line, indent) = (self.look.paint(style, &line), self.indent);
        self.board.add(&self.key, format!("{:indent$} {line}", ""));
    }

    /// Adds the table of `step`, and with `-vv` its doc string.
    fn step_data(&self, step: &Step) {
        if let Some(table) = &step.table {
            let width = self.board.width();
            let room = width.map(|it| it.saturating_sub(self.indent + 6));
            self.indented(6, &table_text(&table.rows, room));
        }
        if let Some(text) = step.docstring.as_ref().filter(|_| self.look.verbose > 1) {
            self.indented(6, text.trim_matches('\n'));
        }
    }

    fn indented(&self, more: usize, text: &str) {
        let indent = " ".repeat(self.indent + more);
        let text = readable::text(text).replace('\n', &format!("\n{indent}"));
        self.board.add(&self.key, indent + &text);
    }

    /// With `-v`, adds the evidence in the journal that is not shown yet, after a step or after the last one.
    pub(super) fn evidence(&self, world: &mut TrellisWorld, is_step: bool) {
        if self.look.verbose == 0 {
            return;
        }
        let entries = world.attempt.journal.entries();
        let step = world.attempt.journal.step();
        let Shown(until) = world.extension_mut();
        let since = std::mem::replace(until, entries.iter().map(|entry| entry.at).max());
        for entry in entries.into_iter().filter(|entry| Some(entry.at) > since) {
            let ClusterEvent::Passed {
                assertion,
                evidence,
            } = entry.event
            else {
                continue;
            };
            let evidence = masked(&evidence.to_string()).into_owned();
            let line = if is_step && assertion == step {
                format!("evidence: {evidence}")
            } else {
                format!("evidence for `{assertion}`: {evidence}")
            };
            self.indented(if is_step { 6 } else { 4 }, &readable::line(&line));
        }
    }
}

impl Progress for Transcript {
    fn waiting(&self, goal: &str, seen: &dyn fmt::Display, left: Duration) {
        // Nodes choose a part of the text.
        let seen = masked(&seen.to_string()).into_owned();
        let goal = masked(goal);
        let wait = (&*readable::line(&goal), &*readable::text(&seen), left);
        self.board.waiting(&self.key, wait, Instant::now());
    }

    fn note(&self, text: &str) {
        self.indented(4, &masked(text));
    }
}

impl Look {
    fn paint(self, style: Style, text: &str) -> String {
        let style = style.force_styling(self.is_colored);
        style.apply_to(text).to_string()
    }
}

/// Runs a step and shows its result. Cucumber's events come too late for that: the next step may have written notes by then.
pub(super) fn run_and_show(
    world: &mut TrellisWorld,
    context: step::Context,
) -> LocalBoxFuture<'_, ()> {
    async move {
        let transcript = world.extension::<Transcript>().cloned();
        let transcript = transcript.expect("the hook ran before any step");
        let step = context.step;
        let text = with_keyword(&step);
        transcript.set_step(&text);
        let running = AssertUnwindSafe(async {
            if let Err(error) = states::run_step(world, &step).await {
                world.attempt.failed_as = error.kind();
                panic!("{error}");
            }
        });
        let ended = running.catch_unwind().await;
        let is_interrupted = ended.is_err() && world.suite.cancel.is_cancelled();
        let suffix = if is_interrupted { " (interrupted)" } else { "" };
        transcript.result(ended.is_ok(), &format!("{text}{suffix}"));
        transcript.step_data(&step);
        transcript.evidence(world, true);
        // The failure report has the error.
        ended.unwrap_or_else(|panic| resume_unwind(panic));
    }
    .boxed_local()
}

/// Runs a step of a feature, or the steps that it stands for.
pub(super) async fn run_expanded(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let _running = begin_step(world, step)?;
    let attempt = &world.attempt;
    let Some(expansion) = attempt.plan.expansions.get(&attempt.steps.begun).cloned() else {
        log_lines::mark(world);
        return run_plain(world, step).await;
    };
    for inner in &expansion.steps {
        log_lines::mark(world);
        let mut arguments = inner.arguments.iter().chain(&inner.lent);
        let ran = match arguments.try_for_each(|it| world.record_argument(it)) {
            Ok(()) => run_plain(world, &inner.step).await,
            failed => failed,
        };
        for variable in &inner.lent {
            world.forget_argument(variable);
        }
        if let Err(error) = ran {
            world.observe(FAILED_INNER_STEP, readable::text(&inner.origin()));
            return Err(inner.failure(step, &error));
        }
    }
    Ok(())
}

/// Runs a step that has a function, and tells a search if it fails to start nodes.
async fn run_plain(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let ran = world.run_defined(step).await;
    if ran.is_err() && only_starts(step) {
        world.observe(FAILED_START, true);
    }
    ran
}

/// The table of a step, with aligned columns if they fit into `room`.
fn table_text(rows: &[Vec<String>], room: Option<usize>) -> String {
    let shown = |cell: &String| readable::line(&masked_own(cell));
    let rows = rows.iter().map(|row| row.iter().map(shown).collect());
    let rows: Vec<Vec<String>> = rows.collect();
    let mut widths = vec![0; rows.iter().map(Vec::len).max().unwrap_or_default()];
    for row in &rows {
        for (width, cell) in iter::zip(&mut widths, row) {
            *width = measure_text_width(cell).max(*width);
        }
    }
    if room.is_some_and(|room| widths.iter().map(|it| it + 3).sum::<usize>() >= room) {
        widths.fill(0);
    }
    let line = |row: &Vec<String>| {
        let cells = iter::zip(row, &widths);
        let cells = cells.map(|(it, width)| pad_str(it, *width, console::Alignment::Left, None));
        format!("| {} |", cells.collect::<Vec<_>>().join(" | "))
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}
