//! What a run of a search reports to it, and when it stops waiting for lost keys.
//!
//! Lists and logs need no such guess, since a later write takes the place of a lost one. A queue may deliver late by design.

use std::{collections::BTreeMap, env, fmt::Display, time::Duration};

use trellis_clock::Instant;
use trellis_consistency::Outcome;
use trellis_report::Fact;

use super::store::Store;

/// What a search wants from a run of the command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trial {
    /// Only the plans of its scenarios.
    Planning,
    /// No run has failed yet.
    Searching,
    /// The system is known to be wrong, so a likely loss is enough.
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

/// The kind of the fact that a trial has seen a likely loss. If it passes all the same, the writes were only late.
pub const LIKELY_LOSS: &str = "likely_loss";
/// The kind of the fact with the error that a store kept giving. Different bugs fail the same step, and only this tells them apart.
pub const LASTING_ERROR: &str = "lasting_error";
/// For how long the same writes must be lacking.
const UNCHANGED_FOR: Duration = Duration::from_secs(3);

/// The number of lost writes, and since when it is the same.
#[derive(Default)]
pub(super) struct LikelyLoss(Option<(usize, Instant)>);

impl Store {
    pub(super) fn note_lasting_error(&self, error: &impl Display) {
        if self.trial.is_some() {
            let text = readable::masked(&error.to_string()).into_owned();
            let fact = || vec![Fact::new(LASTING_ERROR, None, text)];
            self.cluster.journal().observe(fact);
        }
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
        let mut written_us = BTreeMap::new();
        for it in history.operations() {
            if it.outcome == Outcome::Ok && !it.action.is_read() {
                written_us.insert(it.key, it.begin_us);
            }
        }
        let earlier = written_us.values().filter(|it| **it < healed_us).count();
        let lost = history.lost_writes();
        let same = self.0.filter(|(count, _)| *count == lost.len());
        let (_, since) = self.0.insert(same.unwrap_or((lost.len(), Instant::now())));
        // A node that lacks all of them may still be loading its files.
        let has_loaded = lost.len() < earlier || trial != Trial::Searching;
        let is_likely = since.elapsed() >= UNCHANGED_FOR
            && has_loaded
            && earlier < written_us.len()
            && lost.iter().all(|it| it.operations[0].begin_us < healed_us);
        if is_likely {
            let fact = || vec![Fact::new(LIKELY_LOSS, None, true)];
            store.cluster.journal().observe(fact);
        }
        is_likely && trial != Trial::Patient
    }
}
