//! Shows how far a crash test has come, while it runs.

use std::{
    cell::Cell,
    time::{Duration, Instant},
};

use readable::counted;
use tokio::time::sleep;

/// The time between two lines.
const SHOWN_EVERY: Duration = Duration::from_secs(3);

pub(super) struct Progress {
    print: fn(&str),
    stage: Cell<Stage>,
}

#[derive(Clone, Copy)]
pub(super) enum Stage {
    Recording,
    TryingCheck,
    Checking {
        began: Instant,
        done: usize,
        all: usize,
    },
}

impl Progress {
    pub(super) fn new(print: fn(&str)) -> Self {
        Self {
            print,
            stage: Cell::new(Stage::Recording),
        }
    }

    pub(super) fn say(&self, text: &str) {
        (self.print)(text);
    }

    pub(super) fn enter(&self, stage: Stage) {
        self.stage.set(stage);
    }

    /// Prints the current stage at regular times, until `work` has ended.
    pub(super) async fn show_during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        loop {
            tokio::select! {
                result = &mut work => return result,
                () = sleep(SHOWN_EVERY) => self.say(&self.line()),
            }
        }
    }

    /// Such as `after 3 of 12 states`.
    pub(super) fn reached(&self) -> String {
        match self.stage.get() {
            Stage::Checking { done, all, .. } => {
                format!("after {done} of {}", counted(all, "state"))
            }
            _ => "before the first state".to_owned(),
        }
    }

    fn line(&self) -> String {
        match self.stage.get() {
            Stage::Recording => "running the program, and saving its states".to_owned(),
            Stage::TryingCheck => "trying the check on intact and on damaged files".to_owned(),
            Stage::Checking { began, done, all } => {
                let rest = began.elapsed().as_millis() * (all - done) as u128;
                let estimate = rest.checked_div(1000 * done as u128);
                let estimate =
                    estimate.map_or_default(|it| format!("; the others need about {} s", it + 1));
                format!("checked {done} of {}{estimate}", counted(all, "state"))
            }
        }
    }
}
