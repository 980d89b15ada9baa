//! Evidence: the observations on which an assertion passed.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    num::NonZeroU64,
    time::Duration,
};

use readable::abridged;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The number of names in a message; the event log has all.
const SHOWN_NAMES_MAX: usize = 10;

/// The observations on which an assertion passed. It has at least one source and one sample.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[must_use]
pub struct Evidence {
    sources: BTreeSet<String>,
    samples: NonZeroU64,
    duration_us: u64,
    /// The reason for each node that does not count.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    left_out: BTreeMap<String, String>,
    /// What was read of the sources, such as their log files.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    read: BTreeSet<String>,
}

/// An assertion that observed nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("no node was observed, so there is no evidence for this assertion")]
#[non_exhaustive]
pub struct NoEvidence;

impl Evidence {
    /// `samples` observations of `sources`, which are usually nodes, made over `duration`.
    ///
    /// # Errors
    /// No source, or no sample.
    pub fn new(
        sources: impl IntoIterator<Item = impl fmt::Display>,
        samples: u64,
        duration: Duration,
    ) -> Result<Self, NoEvidence> {
        let sources: BTreeSet<String> = sources.into_iter().map(|it| it.to_string()).collect();
        let samples = NonZeroU64::new(samples).filter(|_| !sources.is_empty());
        Ok(Self {
            sources,
            samples: samples.ok_or(NoEvidence)?,
            duration_us: u64::try_from(duration.as_micros()).unwrap_or(u64::MAX),
            left_out: BTreeMap::new(),
            read: BTreeSet::new(),
        })
    }

    /// The number of answers that each source has given over `duration`. One without any is no source.
    ///
    /// # Errors
    /// No answer.
    pub fn of_answers(
        answers: impl IntoIterator<Item = (impl fmt::Display, u64)>,
        duration: Duration,
    ) -> Result<Self, NoEvidence> {
        let (sources, counts): (Vec<_>, Vec<_>) =
            answers.into_iter().filter(|(_, count)| *count > 0).unzip();
        Self::new(sources, counts.iter().sum(), duration)
    }

    /// One observation of one source.
    pub fn of(source: impl fmt::Display) -> Self {
        Self {
            sources: BTreeSet::from([source.to_string()]),
            samples: NonZeroU64::MIN,
            duration_us: 0,
            left_out: BTreeMap::new(),
            read: BTreeSet::new(),
        }
    }

    /// Names a node that does not count, with a reason such as `stopped`.
    pub fn leaving_out(mut self, node: impl fmt::Display, reason: impl fmt::Display) -> Self {
        self.left_out.insert(node.to_string(), reason.to_string());
        self
    }

    /// Names the `parts` of the sources that were read, such as their log files.
    pub fn having_read(mut self, parts: impl IntoIterator<Item = String>) -> Self {
        self.read.extend(parts);
        self
    }

    /// This evidence, followed by `later`.
    pub fn and(mut self, later: Self) -> Self {
        self.sources.extend(later.sources);
        self.samples = self.samples.saturating_add(later.samples.get());
        self.duration_us = self.duration_us.saturating_add(later.duration_us);
        self.left_out.extend(later.left_out);
        self.having_read(later.read)
    }

    /// The names of the observed nodes, or of other sources.
    pub fn sources(&self) -> impl Iterator<Item = &str> {
        self.sources.iter().map(String::as_str)
    }

    /// The number of observations, of all sources together.
    pub fn samples(&self) -> u64 {
        self.samples.get()
    }

    /// The time that the observations cover.
    pub fn duration(&self) -> Duration {
        Duration::from_micros(self.duration_us)
    }

    /// The nodes that do not count, each with its reason.
    pub fn left_out(&self) -> impl Iterator<Item = (&str, &str)> {
        self.left_out.iter().map(|(node, why)| (&**node, &**why))
    }
}

/// `6 samples of NODE_1, NODE_2 over 0.4 s; left out: NODE_3 (stopped)`
impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.samples() == 1 { "" } else { "s" };
        let sources = abridged(&self.sources, ", ", SHOWN_NAMES_MAX);
        let seconds = self.duration().as_secs_f64();
        write!(
            f,
            "{} sample{plural} of {sources} over {seconds:.1} s",
            self.samples
        )?;
        if !self.read.is_empty() {
            write!(f, "; read: {}", abridged(&self.read, ", ", SHOWN_NAMES_MAX))?;
        }
        if self.left_out.is_empty() {
            return Ok(());
        }
        let left_out = self.left_out.iter();
        let left_out = left_out.map(|(node, reason)| format!("{node} ({reason})"));
        let left_out = abridged(left_out, ", ", SHOWN_NAMES_MAX);
        write!(f, "; left out: {left_out}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evidence_needs_a_source_and_a_sample() {
        assert_eq!(Evidence::new([""; 0], 3, Duration::ZERO), Err(NoEvidence));
        assert_eq!(Evidence::new(["A"], 0, Duration::ZERO), Err(NoEvidence));
    }

    #[test]
    fn evidence_shows_sources_samples_time_and_omissions() {
        let first = Evidence::new(["B", "A"], 5, Duration::from_millis(400)).unwrap();
        let both = first.and(Evidence::of("A").leaving_out("C", "stopped"));
        assert_eq!(
            both.to_string(),
            "6 samples of A, B over 0.4 s; left out: C (stopped)"
        );
        let many = Evidence::new(10..22, 12, Duration::ZERO).unwrap();
        assert!(many.to_string().contains("19 and 2 more"), "{many}");
    }
}
