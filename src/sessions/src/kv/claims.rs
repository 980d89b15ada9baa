//! Claims about the history of a running cluster. Each completes the history, stops the clients, reads back, and asks the [`judge`].

use std::time::Duration;

use futures::future::BoxFuture;
use trellis_clock::{Instant, timeout};
use trellis_consistency::{Anomaly, Claim, ClientKind, Found, Isolation, Judgement, Operation};
use trellis_domain::{Evidence, NodeName};
use trellis_runtime::{Excuses, Symptom};

use super::{
    KvSession,
    final_reads::{FinalReads, Purpose, RETURNED_MAX},
    models::{ClientModel, KeyReads, Keys},
    unreadable::explained,
};
use crate::{StepError, StepResult};

/// The time for final reads that only count the losses behind a known violation.
const COUNTED_WITHIN: Duration = Duration::from_secs(10);

impl KvSession {
    /// Lets the clients work until their history has enough evidence, stops them, and checks that it is linearizable.
    ///
    /// # Errors
    /// The violations; the missing evidence; or no clients.
    pub async fn confirm_linearizable(&self, within: Duration) -> StepResult<Evidence> {
        if let Err(mistake) = self.require_kind(ClientKind::Keys) {
            // The operations of steps can refute it without any client.
            return self.fail_early(Claim::Linearizable).await.and(Err(mistake));
        }
        self.confirm_claim(Claim::Linearizable, within).await
    }

    /// Checks that the operations so far, on `key` or on all keys, are linearizable.
    ///
    /// # Errors
    /// The first violation of each kind.
    pub fn check_linearizable(&self, key: Option<&str>) -> StepResult {
        let violations = match key {
            Some(key) => self.store.history().violations_of_key(key),
            None => self.store.history().violations(),
        };
        let found: Vec<_> = violations.into_iter().map(Found::Violation).collect();
        if found.is_empty() {
            return Ok(());
        }
        Err(self.failure(&found, None))
    }

    /// Lets the clients work until their history has enough evidence, stops them, reads all lists, and checks that the transactions have `isolation`.
    ///
    /// # Errors
    /// A violation; the missing evidence; or no clients that run transactions.
    pub async fn confirm_isolation(
        &self,
        isolation: Isolation,
        within: Duration,
    ) -> StepResult<Evidence> {
        self.require_kind(ClientKind::Transactions)?;
        self.store.history().claim_isolation(isolation);
        let claim = Claim::Isolated(isolation);
        let evidence = self.confirm_claim(claim, within).await?;
        let history = self.store.history();
        if let Some(losses) = history.losses() {
            self.cluster().progress().note(&format!("note: {} of {} acknowledged appends are not on {}. This level allows that, and `no acknowledged write is lost` does not", losses.lost, losses.acknowledged, losses.node));
        }
        let counts = history.counts_since(0);
        if counts.values().all(|it| it.failed + it.unknown == 0) {
            self.cluster().progress().note(
                "note: no transaction was aborted. If the client retries them or runs one at a time, a pass shows little; check that `the history shows` an anomaly at a weaker level",
            );
        }
        Ok(evidence)
    }

    /// As [`KvSession::confirm_isolation`], for logs: they must have no anomaly but doubled messages.
    ///
    /// # Errors
    /// The violations; the missing evidence; or no clients that use logs.
    pub async fn confirm_logs(&self, within: Duration) -> StepResult<Evidence> {
        self.require_kind(ClientKind::Logs)?;
        self.confirm_claim(Claim::ConsistentLogs, within).await
    }

    /// The same for doubled messages alone. A queue must not invent any either.
    ///
    /// # Errors
    /// As for [`KvSession::confirm_logs`].
    pub async fn confirm_no_doubles(&self, within: Duration) -> StepResult<Evidence> {
        self.store.history().forbid_doubles();
        self.require_kind(ClientKind::Queues)
            .or_else(|_| self.require_kind(ClientKind::Logs))?;
        self.confirm_claim(Claim::NothingDoubled, within).await
    }

    /// Stops the clients as [`KvSession::confirm_linearizable`] does, and checks that the history has an anomaly of this kind. The evidence is its operations.
    ///
    /// # Errors
    /// It has none; or no clients.
    pub async fn confirm_anomaly(
        &self,
        anomaly: Anomaly,
        within: Duration,
    ) -> StepResult<Evidence> {
        let opposite = Claim::Without(anomaly);
        let mut judgement = self.judge(opposite, Ok(()));
        if !matches!(judgement, Judgement::Refuted(_)) {
            let completed = self.complete_history(within).await;
            let read = self.read_for(opposite, within).await;
            judgement = self.judge(opposite, completed.and(read).map(drop));
        }
        self.stop_clients().await;
        let violation = match judgement {
            Judgement::Refuted(found) => found[0].first().clone(),
            Judgement::Gap(error) => return Err(error),
            Judgement::Pass(()) => {
                let history = self.store.history();
                let others = history.anomalies().into_iter().map(|it| format!("\n{it}"));
                return Err(StepError::violation(format!(
                    "the history does not show {anomaly} in its {} operations{}",
                    history.len(),
                    others.collect::<String>()
                )));
            }
        };
        self.store.recorder.record(&violation);
        let text = readable::text(&violation.to_string()).into_owned();
        self.cluster().progress().note(&text);
        let nodes = violation.operations.iter().map(Operation::answerer);
        let lasted = violation.at_us() - violation.operations[0].begin_us;
        let count = violation.operations.len() as u64;
        Ok(Evidence::new(nodes, count, Duration::from_micros(lasted))?)
    }

    /// Stops the background writer. If there are clients, completes their history as [`KvSession::confirm_linearizable`] does. Then checks the same as [`KvSession::confirm_everywhere`], without the nodes that refuse reads.
    ///
    /// # Errors
    /// As for these two.
    pub async fn confirm_nothing_lost(&self, within: Duration) -> StepResult<Evidence> {
        let mut completed = self.confirm_writer_works().await;
        self.stop_writing().await;
        if self.had_clients() {
            completed = completed.and(self.complete_history(within).await);
        }
        let confirmed = self.confirm_all_writes(Purpose::Losses, within).await;
        match self.judge(Claim::NothingLost, completed) {
            Judgement::Refuted(_) => self.require_connected_writer().and(confirmed),
            // A store that refuses its data also fails the last operations of the clients.
            Judgement::Gap(error) => Err(match confirmed {
                Err(unread) if unread.is_violation() && error.is_inconclusive() => unread,
                _ => error,
            }),
            Judgement::Pass(()) => confirmed,
        }
    }

    /// Checks that every running node has every acknowledged write with its last value. Returns how many there are.
    ///
    /// # Errors
    /// The lost writes; replicas that are not equal in time; or no acknowledged write at all.
    pub async fn verify_everywhere(&self, within: Duration) -> StepResult<usize> {
        let reads = KeyReads::new(FinalReads::new(&self.store, Purpose::Copies, within))?;
        drop(self.read_keys(&reads, Box::pin(reads.everywhere())).await?);
        self.verdict(Claim::NothingLost, Ok(reads.keys.len()))
    }

    /// Like [`KvSession::verify_everywhere`], for an assertion, and also of lists and logs. The evidence is one read of each key from each running node.
    ///
    /// # Errors
    /// As for [`KvSession::verify_everywhere`].
    pub async fn confirm_everywhere(&self, within: Duration) -> StepResult<Evidence> {
        self.confirm_all_writes(Purpose::Copies, within).await
    }

    /// Checks by linearizable reads that the leader has every acknowledged write with its last value. After a change of leader it reads from the new one. Without leaders it reads from every running node. The evidence is the reads.
    ///
    /// # Errors
    /// The lost writes; no leader that answers in time; or no acknowledged write at all.
    pub async fn confirm_at_leader(&self, within: Duration) -> StepResult<Evidence> {
        let reads = KeyReads::new(FinalReads::new(&self.store, Purpose::Losses, within))?;
        let read = Box::pin(reads.linearizably());
        let evidence = self.read_keys(&reads, read).await?;
        self.verdict(Claim::NothingLost, Ok(evidence))
    }

    /// Confirms a claim about the operations of the clients, which are its evidence.
    async fn confirm_claim(&self, claim: Claim, within: Duration) -> StepResult<Evidence> {
        self.fail_early(claim).await?;
        let completed = self.complete_history(within).await;
        self.fail_early(claim).await.and(completed)?;
        let evidence = self.read_for(claim, within).await.and_then(|read| {
            let mut evidence = self.evidence()?;
            for (node, reason) in read.iter().flat_map(Evidence::left_out) {
                evidence = evidence.leaving_out(node, reason);
            }
            Ok(evidence)
        });
        self.verdict(claim, evidence)
    }

    /// Confirms that the nodes have the writes of the clients and those of the steps. The reads are the evidence.
    async fn confirm_all_writes(&self, purpose: Purpose, within: Duration) -> StepResult<Evidence> {
        let began = Instant::now();
        let model = self.model();
        let claim = Claim::NothingLost;
        let read = self.read_back(&*model, claim, purpose, within).await;
        let mut evidence = self.verdict(claim, read)?;
        if !model.reads_keys() && self.store.history().changed_keys().next().is_some() {
            let left = within.saturating_sub(began.elapsed()).max(RETURNED_MAX);
            let read = self.read_back(&Keys::default(), claim, purpose, left).await;
            evidence = self.verdict(claim, read)?.and(evidence);
        }
        Ok(self.cluster().with_left_out(evidence))
    }

    /// Fails if the operations so far violate `claim`, which no wait can change. Short reads then count the losses behind that.
    async fn fail_early(&self, claim: Claim) -> StepResult {
        let mut found = claim.violations(&self.store.history());
        let Some(first) = found.first() else {
            return Ok(());
        };
        let mut counted = None;
        if claim != Claim::Linearizable {
            self.stop_clients().await;
            let model = self.model();
            let read = self.read_back(&*model, claim, Purpose::Order, COUNTED_WITHIN);
            drop(timeout(COUNTED_WITHIN, read).await);
            found.splice(..0, claim.losses(&self.store.history()));
        } else if !first.first().faults.is_empty() {
            // Keys have no marker, so a short read cannot tell late from lost, and the violation stays the headline.
            counted = Box::pin(KeyReads::count_losses(&self.store)).await;
        }
        Err(self.failure(&found, counted.as_ref()))
    }

    /// Makes the final reads that `claim` needs, if it needs any.
    async fn read_for(&self, claim: Claim, within: Duration) -> StepResult<Option<Evidence>> {
        let model = self.model();
        let Some(purpose) = model.purpose_for(claim) else {
            return Ok(None);
        };
        Ok(Some(self.read_back(&*model, claim, purpose, within).await?))
    }

    async fn read_back(
        &self,
        model: &dyn ClientModel,
        claim: Claim,
        purpose: Purpose,
        within: Duration,
    ) -> StepResult<Evidence> {
        if model.reads_remove() {
            self.stop_clients().await;
        }
        let reads = FinalReads::new(&self.store, purpose, within);
        let read = model.read_back(reads);
        let ended = self.store.waiter.interruptible(read).await;
        // Interrupted reads have not waited for late writes, so they show no loss.
        let result = ended.inspect_err(|_| self.store.history().clear_final_reads())?;
        // Data that cannot be read refutes no other claim.
        if claim != Claim::NothingLost {
            return result;
        }
        explained(reads, model.first_query(&self.store), result).await
    }

    /// Awaits `read`, which belongs to `keys`.
    async fn read_keys(
        &self,
        keys: &KeyReads<'_>,
        read: BoxFuture<'_, StepResult<Evidence>>,
    ) -> StepResult<Evidence> {
        let result = self.store.waiter.interruptible(read).await?;
        let first = Keys::default().first_query(&self.store);
        explained(keys.reads, first, result).await
    }

    fn judge<E>(&self, claim: Claim, evidence: StepResult<E>) -> Judgement<E, StepError> {
        self.store.history().judge(claim, evidence)
    }

    /// The judgement as the result of a step.
    fn verdict<E>(&self, claim: Claim, evidence: StepResult<E>) -> StepResult<E> {
        match self.judge(claim, evidence) {
            Judgement::Refuted(found) => {
                // A cut can explain missing messages, but no other anomaly of a log.
                if claim == Claim::ConsistentLogs && matches!(found[..], [Found::Losses(_)]) {
                    self.require_connected_writer()?;
                }
                Err(self.failure(&found, None))
            }
            Judgement::Gap(error) => Err(error),
            Judgement::Pass(evidence) => Ok(evidence),
        }
    }

    /// Fails if the earliest missing write may be safe on the node that acknowledged it, behind a cut.
    fn require_connected_writer(&self) -> StepResult {
        let Some(losses) = self.store.history().losses() else {
            return Ok(());
        };
        let writer: NodeName = losses.first.operations[0].answerer().parse()?;
        let view = self.cluster().timeline().view();
        let cut = Excuses(&view)
            .of(&writer, Symptom::Failure)
            .filter(|it| it.kind.is_of_links());
        match cut {
            Some(cut)
                if writer.as_str() != losses.node
                    && self.cluster().node(&writer)?.state.is_running() =>
            {
                // The stored history must not show a loss either.
                let mut history = self.store.history();
                history.clear_final_reads();
                history.set_silent(writer.as_str(), true);
                Err(StepError::inconclusive(format!(
                    "{} lacks writes that {writer} may still have; heal the {cut} before this claim",
                    losses.node
                )))
            }
            _ => Ok(()),
        }
    }
}
