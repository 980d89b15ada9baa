//! What the clients of a trial tell its search.

use std::{fmt::Display, time::Duration};

use trellis_clock::Instant;
use trellis_consistency::Operation;
use trellis_report::Fact;
use trellis_runtime::FaultKind;

use super::{LASTING_ERROR, LIKELY_LOSS, Reach, Trial};
use crate::kv::{KvSession, store::Store};

/// For how long the same writes must be lacking.
const UNCHANGED_FOR: Duration = Duration::from_secs(3);

/// The number of lost writes, and since when it is the same.
#[derive(Default)]
pub(in crate::kv) struct LikelyLoss(Option<(usize, Instant)>);

impl KvSession {
    /// The error of the first operation that has failed after `at_us`.
    #[doc(hidden)]
    pub fn first_error_after(&self, at_us: u64) -> Option<String> {
        let history = self.store.history();
        let mut later = history.operations().filter(|it| it.end_us >= Some(at_us));
        later.find_map(|it| Some(it.error.as_ref()?.to_string()))
    }

    /// The error that the store has kept giving, if that has failed a step.
    #[doc(hidden)]
    pub fn lasting_error(&self) -> Option<String> {
        self.store.lasting_error.lock().clone()
    }
}

impl Store {
    pub(in crate::kv) fn note_lasting_error(&self, error: &impl Display) {
        let response = self
            .port
            .error_response()
            .unwrap_or_else(|| error.to_string());
        let text = readable::masked(&response).into_owned();
        *self.lasting_error.lock() = Some(text.clone());
        if self.trial.is_some() {
            let fact = || vec![Fact::new(LASTING_ERROR, None, text)];
            self.cluster.journal().observe(fact);
        }
    }

    /// Call at the end of a scenario.
    pub(in crate::kv) fn note_reach(&self) {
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
        let is_write = |it: &Operation| it.is_ok() && !it.action.is_read();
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
    pub(in crate::kv) fn is_final(&mut self, store: &Store) -> bool {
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
        let is_later_write =
            |it: Operation| it.is_ok() && !it.action.is_read() && it.begin_us >= healed_us;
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
