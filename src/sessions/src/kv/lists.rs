//! Verdicts on transactions and on logs.

use std::time::Duration;

use trellis_consistency::{Anomaly, ClientKind, Isolation, Violation};
use trellis_domain::Evidence;

use super::{KvSession, finals::Purpose};
use crate::{StepError, StepResult};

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
            let Some(first) = report.violations.first() else {
                return Ok(());
            };
            self.recorder.record(first);
            Err(StepError::violation(report.to_string()))
        };
        let evidence = self.confirm_by(&check, Purpose::Order, within).await?;
        let history = self.recorder.history();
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
        self.confirm_logs_without(|it| it != Anomaly::DoubledWrite, within)
            .await
    }

    /// The same for doubled messages alone.
    ///
    /// # Errors
    /// As for [`KvSession::confirm_logs`].
    pub async fn confirm_no_doubles(&self, within: Duration) -> StepResult<Evidence> {
        self.recorder.history().forbid_doubles();
        self.confirm_logs_without(|it| it == Anomaly::DoubledWrite, within)
            .await
    }

    /// Reads all lists or logs from each running node, and checks that they have each acknowledged write.
    pub(super) async fn confirm_lists_everywhere(&self, within: Duration) -> StepResult<Evidence> {
        let read = self.read_finally(Purpose::Losses, within).await;
        let mut lost = self.recorder.history().lost_writes();
        lost.truncate(1);
        self.refuse(&lost)?;
        Ok(self.cluster().with_left_out(read?))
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
            _ => history.violations(),
        }
    }

    async fn confirm_logs_without(
        &self,
        is_forbidden: fn(Anomaly) -> bool,
        within: Duration,
    ) -> StepResult<Evidence> {
        self.require_kind(ClientKind::Logs)?;
        let check = || {
            let mut violations = self.violations();
            violations.retain(|it| is_forbidden(it.anomaly));
            self.refuse(&violations)
        };
        self.confirm_by(&check, Purpose::Losses, within).await
    }

    /// A violation is certain with any amount of evidence, so `check` comes before each other error.
    async fn confirm_by(
        &self,
        check: &(dyn Fn() -> StepResult + Sync),
        purpose: Purpose,
        within: Duration,
    ) -> StepResult<Evidence> {
        check()?;
        let completed = self.complete_history(within).await;
        check()?;
        completed?;
        let read = self.read_finally(purpose, within).await;
        check()?;
        read.and(self.evidence())
    }
}
