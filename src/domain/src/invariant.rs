//! The invariant monitor: decides whether a claim has stayed true, for watched values and chains alike. It has no clock.

use std::time::{Duration, Instant};

use thiserror::Error;

/// What the answers since [`InvariantMonitor::covered_at`] say about a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sighting {
    /// It is true.
    True,
    /// It is false.
    False,
    /// It is unknown for a known reason, such as a fault of the silent nodes.
    Excused,
    /// It is unknown, and nothing explains that. The text says what is missing.
    Unknown(String),
}

/// Why an invariant has failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Lapse {
    /// It was false.
    #[error("invariant violated")]
    Breach,
    /// It was unknown for too long.
    #[error("cannot check the invariant for {:.1} s (the limit is {limit:?}): {missing}", length.as_secs_f64())]
    Gap {
        /// For how long.
        length: Duration,
        /// For how long it may be.
        limit: Duration,
        /// What was missing last.
        missing: String,
    },
}

/// The state of a claim that must always be true.
#[derive(Debug, Clone)]
pub struct InvariantMonitor {
    silence_max: Duration,
    covered_at: Instant,
    was_true: bool,
    /// What was missing since then.
    missing: Option<String>,
}

impl InvariantMonitor {
    /// A claim that may be unknown for `silence_max` at a time.
    pub fn new(silence_max: Duration, begun: Instant) -> Self {
        Self {
            silence_max,
            covered_at: begun,
            was_true: false,
            missing: None,
        }
    }

    /// Adds a sighting. An answer after too long a gap does not fill it.
    ///
    /// # Errors
    /// A breach or a gap.
    pub fn advance(&mut self, now: Instant, sighting: Sighting) -> Result<(), Lapse> {
        let length = now.saturating_duration_since(self.covered_at);
        let missing = match sighting {
            Sighting::False => return Err(Lapse::Breach),
            Sighting::Unknown(missing) => Some(self.missing.insert(missing).clone()),
            Sighting::True | Sighting::Excused => {
                self.was_true |= sighting == Sighting::True;
                self.covered_at = now;
                self.missing.take()
            }
        };
        if length <= self.silence_max {
            return Ok(());
        }
        Err(Lapse::Gap {
            length,
            limit: self.silence_max,
            missing: missing.unwrap_or_else(|| "no poll ended in that time".to_owned()),
        })
    }

    /// When the claim was last true or excused.
    pub fn covered_at(&self) -> Instant {
        self.covered_at
    }

    /// Whether it was ever seen to be true. Without that, it has no evidence.
    pub fn was_true(&self) -> bool {
        self.was_true
    }
}

impl Sighting {
    /// These nodes, separated by commas, had to answer and did not.
    pub fn silence_of(nodes: &str) -> Self {
        Self::Unknown(format!(
            "no usable answer from {nodes}, and no step or fault explains that"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The result of sightings at these seconds, with a limit of 5.
    fn follow(sightings: &[(u64, Sighting)]) -> Result<bool, String> {
        let begun = Instant::now();
        let mut monitor = InvariantMonitor::new(Duration::from_secs(5), begun);
        for (second, sighting) in sightings {
            let advanced = monitor.advance(begun + Duration::from_secs(*second), sighting.clone());
            advanced.map_err(|lapse| lapse.to_string())?;
        }
        Ok(monitor.was_true())
    }

    #[test]
    fn an_excuse_covers_its_time_and_proves_nothing() {
        let excused = [4, 8, 12].map(|second| (second, Sighting::Excused));
        assert_eq!(follow(&excused), Ok(false));
        let silent = [&excused[..], &[(18, Sighting::silence_of("A"))]].concat();
        let gap = follow(&silent).unwrap_err();
        assert!(gap.contains("for 6.0 s (the limit is 5s)"), "{gap}");
    }

    #[test]
    fn a_late_answer_or_excuse_does_not_fill_a_gap() {
        for late in [Sighting::True, Sighting::Excused] {
            let at = |second| follow(&[(2, Sighting::silence_of("A")), (second, late.clone())]);
            assert_eq!(at(5), Ok(late == Sighting::True));
            assert!(at(6).unwrap_err().contains("no usable answer from A"));
        }
    }
}
