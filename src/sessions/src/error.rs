//! Step errors: the message of a failed step, workload or expectation.
//!
//! Cucumber shows only the `Display` of an error, so the text has all causes. Control characters that nodes sent are escaped.

mod causes;

use std::{any::Any, cell::Cell, error::Error, fmt, thread};

use trellis_bootstrap::BootstrapError;
use trellis_domain::VerdictKind;
use trellis_report::ClusterEvent;
use trellis_runtime::Journal;

/// The result of a step, workload or expectation.
pub type StepResult<T = ()> = Result<T, StepError>;

/// An error with all its causes, and its kind. Made from any error by `?`, which knows the kinds of the errors of Trellis.
#[derive(Clone)]
pub struct StepError {
    text: String,
    kind: Option<VerdictKind>,
}

impl StepError {
    /// An error with this message, and without a kind.
    pub fn new(text: impl Into<String>) -> Self {
        Self {
            text: readable::text(&text.into()).into_owned(),
            kind: None,
        }
    }

    /// An error of this kind.
    pub fn of(kind: VerdictKind, text: impl Into<String>) -> Self {
        Self::new(text).with_kind(kind)
    }

    /// The evidence shows that the system broke a claim.
    pub fn violation(text: impl Into<String>) -> Self {
        Self::of(VerdictKind::Violation, text)
    }

    /// There is too little evidence either way.
    pub fn inconclusive(text: impl Into<String>) -> Self {
        Self::of(VerdictKind::Inconclusive, text)
    }

    /// The machine, a backend or Trellis could not do its part.
    pub fn environment(text: impl Into<String>) -> Self {
        Self::of(VerdictKind::Environment, text)
    }

    /// A feature, an application file or a driver is wrong.
    pub fn mistake(text: impl Into<String>) -> Self {
        Self::of(VerdictKind::Mistake, text)
    }

    /// The error of a step that ends early because the run is being stopped.
    pub fn interrupted() -> Self {
        Self::environment("interrupted: the run is being stopped")
    }

    /// Its kind, if it has one.
    pub fn kind(&self) -> Option<VerdictKind> {
        self.kind
    }

    /// This error with another kind.
    #[must_use]
    pub fn with_kind(mut self, kind: VerdictKind) -> Self {
        self.kind = Some(kind);
        self
    }

    /// This error, but inconclusive in place of a violation.
    #[doc(hidden)]
    #[must_use]
    pub fn without_blame(self) -> Self {
        if self.is_violation() {
            self.with_kind(VerdictKind::Inconclusive)
        } else {
            self
        }
    }

    pub(crate) fn is_violation(&self) -> bool {
        self.kind == Some(VerdictKind::Violation)
    }

    pub(crate) fn is_inconclusive(&self) -> bool {
        self.kind == Some(VerdictKind::Inconclusive)
    }

    /// An error of the same kind with another message.
    #[must_use]
    pub fn with_text(&self, text: impl Into<String>) -> Self {
        let mut error = Self::new(text);
        error.kind = self.kind;
        error
    }

    /// This error with `context` in front.
    #[must_use]
    pub fn within(self, context: impl fmt::Display) -> Self {
        self.with_text(format!("{context}: {}", self.text))
    }

    /// The error of a wait for the readiness of a cluster that runs already, and so has a working probe.
    #[doc(hidden)]
    pub fn not_ready(error: BootstrapError) -> Self {
        match error {
            BootstrapError::NotReady { .. } => Self::from(error).with_kind(VerdictKind::Violation),
            _ => error.into(),
        }
    }
}

impl<E: Error + 'static> From<E> for StepError {
    fn from(error: E) -> Self {
        Self {
            text: readable::with_causes(&error, "\n  because: "),
            kind: causes::kind_of(&error),
        }
    }
}

/// Fails with all `errors`, one below the other, if there are any.
pub fn fail_with_all(errors: &[StepError]) -> StepResult {
    if errors.is_empty() {
        return Ok(());
    }
    let texts: Vec<&str> = errors.iter().map(|it| &*it.text).collect();
    Err(StepError {
        text: texts.join("\n"),
        kind: VerdictKind::of_all(errors.iter().map(StepError::kind)),
    })
}

/// Fails the scenario with the `error` of background work.
pub fn fail_in_background(journal: &Journal, error: &StepError) {
    // Only errors of the operating system and of other libraries have no kind here.
    let kind = error.kind.unwrap_or(VerdictKind::Environment);
    journal.failed(kind, error.to_string());
}

/// The first failure of background work.
pub fn background_failure(journal: &Journal) -> Option<StepError> {
    journal.failures().into_iter().find_map(|it| match it {
        (kind, ClusterEvent::Violated { text, .. }) => Some(StepError::of(kind, text)),
        _ => None,
    })
}

thread_local! {
    /// The last error that a panic has dropped on this thread.
    static UNWOUND: Cell<Option<(String, VerdictKind)>> = const { Cell::new(None) };
}

// Cucumber's attributes turn the error of a user's step into a panic with its text alone. The kind gets past them here.
impl Drop for StepError {
    fn drop(&mut self) {
        if let Some(kind) = self.kind.filter(|_| thread::panicking()) {
            let unwound = (std::mem::take(&mut self.text), kind);
            // A thread that is ending has no step.
            let _ = UNWOUND.try_with(|it| it.set(Some(unwound)));
        }
    }
}

/// The error of a step function whose `panic` this thread has just caught.
pub fn error_of_panic(panic: &(dyn Any + Send)) -> StepError {
    let text = readable::panic_text(panic);
    match UNWOUND.take() {
        Some((unwound, kind)) if text == unwound => StepError::of(kind, unwound),
        _ => StepError::new(text),
    }
}

impl fmt::Display for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("could not start A")]
    struct Outer(#[source] Inner);

    #[derive(Debug, thiserror::Error)]
    #[error("no such file")]
    struct Inner;

    #[test]
    fn every_cause_is_printed_once() {
        assert_eq!(
            StepError::from(Outer(Inner)).to_string(),
            "could not start A\n  because: no such file"
        );
    }

    #[test]
    fn a_kind_survives_the_panic_of_its_own_error_only() {
        let kind_after = |step: fn(StepError)| {
            let panic = std::panic::catch_unwind(|| step(StepError::mistake("a").within("b")));
            error_of_panic(&*panic.unwrap_err()).kind()
        };
        assert_eq!(kind_after(|it| panic!("{it}")), Some(VerdictKind::Mistake));
        assert_eq!(kind_after(|_| panic!("something else")), None);
    }

    #[test]
    fn only_errors_of_trellis_bring_a_kind() {
        let broken = crate::kv::KvError::Client("the driver has ended".to_owned());
        assert_eq!(StepError::from(broken).kind(), Some(VerdictKind::Mistake));
        assert_eq!(StepError::from(Outer(Inner)).kind(), None);
    }

    #[test]
    fn control_characters_from_nodes_are_escaped() {
        let error = StepError::new("the node says \u{1b}[2Jhello");
        assert_eq!(error.to_string(), "the node says \\u{1b}[2Jhello");
        let error = StepError::new("no block").within("it answered \u{1b}");
        assert_eq!(error.to_string(), "it answered \\u{1b}: no block");
    }
}
