//! Output of commands. A reader such as `head` may close it at any time, which is not an error. Secrets are masked here.

use std::{
    fmt,
    io::{self, Write as _},
    panic,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use serde_json::Value;
use trellis_bootstrap::Progress;

use super::exit::Failure;

/// Time between two messages about the same wait.
const WAITING_EVERY: Duration = Duration::from_secs(3);

/// Prints the result of a command. On a terminal, its tables are made to fit.
///
/// # Errors
/// An output that cannot be written, such as a file on a full disk.
pub(crate) fn print_result(text: impl fmt::Display) -> Result<(), Failure> {
    let text = shown(&text.to_string());
    match console::Term::stdout().size_checked() {
        Some((_, columns)) => print_unmasked(trellis_report::fit_tables(&text, columns.into())),
        None => print_unmasked(text),
    }
}

/// `text` without secrets and workflow commands.
pub(crate) fn shown(text: &str) -> String {
    readable::without_workflow_commands(&readable::masked(text)).into_owned()
}

/// Prints data that masking would destroy.
///
/// # Errors
/// As [`print_result`].
pub(crate) fn print_unmasked(text: impl fmt::Display) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    ignore_broken_pipe(writeln!(out, "{text}").and_then(|()| out.flush()))
}

/// Prints the result of a command as JSON.
///
/// # Errors
/// As [`print_result`].
pub(crate) fn print_json(value: &Value) -> Result<(), Failure> {
    let mut value = value.clone();
    readable::mask_json(&mut value);
    print_unmasked(json_shown(&format!("{value:#}")))
}

/// Prints progress as one line of JSON. Errors are ignored, so that the command completes.
pub(crate) fn print_json_line(mut value: Value) {
    readable::mask_json(&mut value);
    let _ = print_unmasked(json_shown(&value.to_string()));
}

/// The same JSON without control characters, and without the marker of a workflow command in its strings.
fn json_shown(json: &str) -> String {
    readable::json(json).replace("##[", "##\\u005b")
}

/// Replaces the report of a panic whose message has a secret.
pub(crate) fn mask_panics() {
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let text = panic.to_string();
        let shown = readable::masked(&text);
        if shown == text {
            return report(panic);
        }
        let _ = writeln!(io::stderr(), "{shown}");
    }));
}

/// Prints progress. Errors are ignored, so that the command completes.
pub(crate) fn print_progress(text: impl fmt::Display) {
    let _ = print_result(text);
}

/// Treats a closed output as success.
pub(crate) fn ignore_broken_pipe(printed: io::Result<()>) -> Result<(), Failure> {
    match printed {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Prints events of a cluster with the time since the start.
#[derive(Debug)]
pub(crate) struct Console {
    is_quiet: bool,
    begun: Instant,
    /// When a wait was last shown; `None` if waits are hidden.
    waited: Mutex<Option<Instant>>,
}

impl Console {
    pub(crate) fn new(is_quiet: bool) -> Self {
        let begun = Instant::now();
        Self {
            is_quiet,
            begun,
            waited: Mutex::new(Some(begun)),
        }
    }

    /// Shows no more waits, because other progress is shown.
    pub(crate) fn hide_waits(&self) {
        *self.waited.lock() = None;
    }
}

impl Progress for Console {
    fn waiting(&self, goal: &str, seen: &dyn fmt::Display, left: Duration) {
        let mut waited = self.waited.lock();
        if waited.is_some_and(|waited| waited.elapsed() >= WAITING_EVERY) {
            *waited = Some(Instant::now());
            let left = left.as_secs();
            // Nodes choose a part of the text, which must not pass for a line of ours.
            let seen = seen.to_string().replace('\n', "\n              ");
            self.note(&format!("waiting for {goal}: {seen} ({left}s left)"));
        }
    }

    fn note(&self, text: &str) {
        if !self.is_quiet {
            let time = self.begun.elapsed().as_secs_f64();
            print_progress(format_args!("{time:>9.3}s  {}", readable::text(text)));
        }
    }
}
