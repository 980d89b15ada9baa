//! What a run of a search reports to it, and when it stops waiting for lost keys.
//!
//! Lists and logs need no such guess, since a later write takes the place of a lost one. A queue may deliver late by design.

pub(super) mod facts;

use std::env;

use serde::{Deserialize, Serialize};

/// What a search wants from a run of the command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trial {
    /// Only the plans of its scenarios.
    Planning,
    /// No run has failed yet.
    Searching,
    /// The system is known to be wrong, so a failure needs no report.
    Shrinking,
    /// Writes have been late before, so claims wait as usual.
    Patient,
}

impl Trial {
    /// The variable by which a search tells the command.
    pub const VARIABLE: &str = "__TRELLIS_TRIAL";

    /// That of this process, if a search has started it.
    pub fn current() -> Option<Self> {
        let name = env::var(Self::VARIABLE).ok()?;
        let all = [
            Self::Planning,
            Self::Searching,
            Self::Shrinking,
            Self::Patient,
        ];
        all.into_iter().find(|it| it.name() == name)
    }

    /// The value of that variable.
    pub fn name(self) -> &'static str {
        match self {
            Self::Planning => "planning",
            Self::Searching => "searching",
            Self::Shrinking => "shrinking",
            Self::Patient => "patient",
        }
    }
}

/// How the name of a feature begins that exists only during its trial.
pub const TRIAL_FILE: &str = ".explore-";
/// The name of its copy in the folder of a failure.
pub const TRIAL_COPY: &str = "trial.feature";
/// The kind of the fact that a trial has seen a likely loss. If it passes all the same, the writes were only late.
pub const LIKELY_LOSS: &str = "likely_loss";
/// The kind of the fact with the error that a store kept giving. Different bugs fail the same step, and only this tells them apart.
pub const LASTING_ERROR: &str = "lasting_error";

/// What the faults of a trial have met. It is the value of an observed event.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    /// The writes that were sent and acknowledged while a fault was active.
    pub writes: usize,
    /// How often another node has become the leader.
    pub leader_changes: usize,
    /// Whether a step has tried to write during a fault, and nothing was acknowledged meanwhile.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_empty: bool,
}

impl Reach {
    /// The kind of its event.
    pub const KIND: &str = "reach";
    /// The kind of the fact that stands for [`Reach::is_empty`].
    pub const NO_WRITES: &str = "no_writes";
}
