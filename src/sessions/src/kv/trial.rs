//! What a run of a search reports to it, and when it stops waiting for lost keys.
//!
//! Lists and logs need no such guess, since a later write takes the place of a lost one. A queue may deliver late by design.

use std::{env, fmt::Display, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_clock::Instant;
use trellis_consistency::{Operation, Outcome};
use trellis_report::Fact;
use trellis_requests::response_in;
use trellis_runtime::FaultKind;

use super::{KvSession, store::Store};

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
        let mut all = [
            Self::Planning,
            Self::Searching,
            Self::Shrinking,
            Self::Patient,
        ]
        .into_iter();
        all.find(|it| it.name() == name)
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
/// For how long the same writes must be lacking.
const UNCHANGED_FOR: Duration = Duration::from_secs(3);

/// The number of lost writes, and since when it is the same.
#[derive(Default)]
pub(super) struct LikelyLoss(Option<(usize, Instant)>);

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

impl KvSession {
    /// The error that the store has kept giving, if that has failed a step.
    #[doc(hidden)]
    pub fn lasting_error(&self) -> Option<String> {
        self.store.lasting_error.lock().clone()
    }
}

impl Store {
    pub(super) fn note_lasting_error(&self, error: &impl Display) {
        let text = readable::masked(response_in(&error.to_string())).into_owned();
        *self.lasting_error.lock() = Some(text.clone());
        if self.trial.is_some() {
            let fact = || vec![Fact::new(LASTING_ERROR, None, text)];
            self.cluster.journal().observe(fact);
        }
    }

    /// Call at the end of a scenario.
    pub(super) fn note_reach(&self) {
        if self.trial.is_none() {
            return;
        }
        let view = self.cluster.timeline().view();
        let faults = view.faults_apart_from_joins();
        let is_during_fault = |it: &Operation| {
            let mut begun = faults.iter().filter(|fault| fault.begin_us <= it.begin_us);
            begun.any(|fault| {
                // A downtime begins before its node is gone, and lasts until that has passed its checks.
                let is_victim = fault
                    .nodes
                    .iter()
                    .any(|node| node.as_str() == it.answerer());
                (fault.end_us.is_none() || it.end_us <= fault.end_us)
                    && !(is_victim && fault.kind == FaultKind::Downtime)
            })
        };
        let is_write = |it: &Operation| it.outcome == Outcome::Ok && !it.action.is_read();
        let writes = self
            .history()
            .operations()
            .filter(is_write)
            .filter(is_during_fault)
            .count();
        let reach = Reach {
            writes,
            leader_changes: self.recorder.leader_changes(),
            is_empty: false,
        };
        let fact = || vec![Fact::new(Reach::KIND, None, reach)];
        self.cluster.journal().observe(fact);
    }
}

impl LikelyLoss {
    /// Whether the only node lacks some writes from before its last fault, and has all that it acknowledged since. No peer can bring them back.
    pub(super) fn is_final(&mut self, store: &Store) -> bool {
        let Some(trial) = store.trial else {
            return false;
        };
        let view = store.cluster.timeline().view();
        let healed_us = view.last_changed().and_then(|it| it.end_us);
        let is_alone = view.members().count() == 1;
        let Some(healed_us) = healed_us.filter(|_| is_alone) else {
            return false;
        };
        let history = store.history();
        let is_later_write = |it: Operation| {
            it.outcome == Outcome::Ok && !it.action.is_read() && it.begin_us >= healed_us
        };
        let lost = history.lost_writes();
        let same = self.0.filter(|(count, _)| *count == lost.len());
        let (_, since) = self.0.insert(same.unwrap_or((lost.len(), Instant::now())));
        let is_likely = since.elapsed() >= UNCHANGED_FOR
            && history.operations().any(is_later_write)
            && lost.iter().all(|it| it.operations[0].begin_us < healed_us);
        if is_likely {
            let fact = || vec![Fact::new(LIKELY_LOSS, None, true)];
            store.cluster.journal().observe(fact);
        }
        is_likely && trial != Trial::Patient
    }
}
