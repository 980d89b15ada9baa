//! Verdicts on transactions, logs and queues.

use std::time::Duration;

use trellis_clock::timeout;
use trellis_consistency::{Anomaly, ClientKind, Isolation, Violation};
use trellis_domain::Evidence;

use super::{KvSession, findings::Found, patience::Purpose};
use crate::{StepResult, durability::require_complete_power_losses};

/// The time for final reads that only count the losses behind a known violation.
const COUNTED_WITHIN: Duration = Duration::from_secs(10);

impl KvSession {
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
        self.recorder.history().claim_isolation(isolation);
        let check = || {
            let report = self.recorder.history().check_transactions(isolation);

            Vec::from_iter((!report.violations.is_empty()).then_some(Found::Isolation(report)))
        };
        let evidence = self
            .confirm_by(&check, Purpose::Order, isolation.is_in_real_time(), within)
            .await?;
        let history = self.recorder.history();
        if let Some(losses) = history.losses() {
            self.cluster().progress().note(&format!("note: {} of {} acknowledged appends are not on {}. This level allows that, and `no acknowledged write is lost` does not", losses.lost, losses.acknowledged, losses.node));
        }
        if history
            .counts_since(0)
            .values()
            .all(|it| it.failed + it.unknown == 0)
        {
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
        self.confirm_logs_without(|it| it != Anomaly::DoubledWrite, within)
            .await
    }

    /// The same for doubled messages alone. A queue must not invent any either.
    ///
    /// # Errors
    /// As for [`KvSession::confirm_logs`].
    pub async fn confirm_no_doubles(&self, within: Duration) -> StepResult<Evidence> {
        self.recorder.history().forbid_doubles();
        if self.client_kind() == ClientKind::Queues {
            let check = || {
                self.violations()
                    .into_iter()
                    .map(Found::Violation)
                    .collect()
            };
            return self.confirm_by(&check, Purpose::Order, false, within).await;
        }
        self.require_kind(ClientKind::Logs)?;
        self.confirm_logs_without(|it| it == Anomaly::DoubledWrite, within)
            .await
    }

    /// Reads all lists or logs from each running node, and checks that they have each acknowledged write.
    pub(super) async fn confirm_lists_everywhere(
        &self,
        purpose: Purpose,
        within: Duration,
    ) -> StepResult<Evidence> {
        let read = self.read_finally(purpose, within).await;
        let mut invented = self.recorder.history().queue_violations();
        invented.retain(|it| it.anomaly != Anomaly::DoubledWrite);
        self.refuse(
            self.losses()
                .into_iter()
                .chain(invented.into_iter().map(Found::Violation)),
        )?;
        let evidence = read?;
        require_complete_power_losses(self.cluster())?;
        Ok(self.cluster().with_left_out(evidence))
    }

    /// The first violation of each kind so far. Transactions are held to the strongest level.
    pub(super) fn violations(&self) -> Vec<Violation> {
        let kind = self.client_kind();
        let history = self.recorder.history();
        match kind {
            ClientKind::Transactions => {
                history
                    .check_transactions(Isolation::STRICTLY_SERIALIZABLE)
                    .violations
            }
            ClientKind::Logs => history.log_violations(),
            ClientKind::Queues => history.queue_violations(),
            _ => history.violations(),
        }
    }

    async fn confirm_logs_without(
        &self,
        is_forbidden: fn(Anomaly) -> bool,
        within: Duration,
    ) -> StepResult<Evidence> {
        let check = || {
            let mut violations = self.violations();
            // The account of losses reports those.
            violations.retain(|it| is_forbidden(it.anomaly) && it.anomaly != Anomaly::LostWrite);
            violations.into_iter().map(Found::Violation).collect()
        };
        self.confirm_by(
            &check,
            Purpose::Losses,
            is_forbidden(Anomaly::LostWrite),
            within,
        )
        .await
    }

    /// A violation is certain with any amount of evidence, so it comes before each other error. Losses often cause the others, so they come first.
    async fn confirm_by(
        &self,
        check: &(dyn Fn() -> Vec<Found> + Sync),
        purpose: Purpose,
        forbids_losses: bool,
        within: Duration,
    ) -> StepResult<Evidence> {
        let completed = if check().is_empty() {
            self.complete_history(within).await
        } else {
            Ok(())
        };
        let known = check();
        // Only a wait shows that a message of a queue is not merely late.
        let has_queues = self.client_kind() == ClientKind::Queues;
        let losses = || self.losses().filter(|_| !has_queues);
        if !known.is_empty() {
            self.stop_clients().await;
            drop(
                timeout(
                    COUNTED_WITHIN,
                    self.read_finally(Purpose::Order, COUNTED_WITHIN),
                )
                .await,
            );
            self.refuse(losses().into_iter().chain(known))?;
        }
        completed?;
        let read = self.read_finally(purpose, within).await;
        let found = check();
        if found.is_empty() && forbids_losses && purpose == Purpose::Losses {
            self.require_connected_writer()?;
        }
        let losses = losses().filter(|_| forbids_losses || !found.is_empty());
        self.refuse(losses.into_iter().chain(found))?;
        Ok(read?.left_out().fold(self.evidence()?, |all, (node, why)| {
            all.leaving_out(node, why)
        }))
    }

    fn losses(&self) -> Option<Found> {
        self.recorder.history().losses().map(Found::Losses)
    }
}
