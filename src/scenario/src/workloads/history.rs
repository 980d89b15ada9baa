//! The clients of a history as a workload, and the expectations about that history.

use std::{fmt, time::Duration};

use async_trait::async_trait;

use crate::{
    Context, Expectation, Plan, StepResult, Workload,
    kv::{Anomaly, KvSession},
};

/// How long the clients may need to complete their evidence after the workloads.
const EVIDENCE_WITHIN: Duration = Duration::from_secs(30);

/// Clients that stay with one node each, and read, write and swap shared keys with unique values.
///
/// An expectation must judge their history: [`Linearizable`], [`NothingLost`](crate::NothingLost) or [`Shows`].
#[derive(Debug, Clone, Copy)]
pub struct Clients {
    count: usize,
    keys: usize,
    give_up_after: Option<Duration>,
}

impl Clients {
    /// `count` clients that share this many keys.
    pub fn sharing(count: usize, keys: usize) -> Self {
        Self {
            count,
            keys,
            give_up_after: None,
        }
    }

    /// Sets how long a client waits for an answer; 3 seconds by default.
    #[must_use]
    pub fn giving_up_after(mut self, limit: Duration) -> Self {
        self.give_up_after = Some(limit);
        self
    }
}

impl fmt::Display for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} clients on {} keys", self.count, self.keys)
    }
}

#[async_trait]
impl Workload for Clients {
    fn plan(&self, plan: &mut Plan) {
        plan.require_kv(self);
        plan.history.has_clients = true;
        if let Err(mistake) = KvSession::check_clients(self.count, self.keys) {
            plan.refuse(format!("{self}: {mistake}"));
        }
        if self.give_up_after.is_some_and(|limit| limit.is_zero()) {
            plan.refuse(format!("{self}: no answer comes within 0 seconds"));
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        let kv = context.kv()?;
        if let Some(limit) = self.give_up_after {
            kv.give_up_after(limit);
        }
        kv.start_clients(self.count, self.keys).await?;
        context.stop.cancelled().await;
        // A fault that has begun goes on until it is healed, and would prove nothing without clients.
        let _healed = context.arbiter.all().await;
        kv.stop_clients().await;
        Ok(())
    }
}

/// What the workloads and expectations of a plan do with a history.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct HistoryUse {
    has_clients: bool,
    needs_clients: bool,
    pub(crate) is_judged: bool,
}

impl HistoryUse {
    pub(crate) fn mistake(self) -> Option<&'static str> {
        match (self.has_clients, self.needs_clients) {
            (false, true) => Some("an expectation about the history needs the workload `clients`"),
            (true, false) if !self.is_judged => Some(
                "nothing judges the history of the clients; expect `linearizable` or `nothing_lost`",
            ),
            _ => None,
        }
    }
}

/// The history of the [`Clients`] is linearizable, and has enough operations to show it.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Linearizable;

impl Linearizable {
    /// After the workloads, the clients get up to 30 seconds for the operations that are still missing.
    pub fn history() -> Self {
        Self
    }
}

impl fmt::Display for Linearizable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the history is linearizable")
    }
}

#[async_trait]
impl Expectation for Linearizable {
    fn plan(&self, plan: &mut Plan) {
        plan.history.needs_clients = true;
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context.kv()?.confirm_linearizable(EVIDENCE_WITHIN).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}

/// The history of the [`Clients`] has an anomaly, as it must for a system with a known weakness.
#[derive(Debug, Clone, Copy)]
pub struct Shows(Anomaly);

impl Shows {
    /// An anomaly of this kind.
    pub fn anomaly(anomaly: Anomaly) -> Self {
        Self(anomaly)
    }
}

impl fmt::Display for Shows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the history shows {}", self.0)
    }
}

#[async_trait]
impl Expectation for Shows {
    fn plan(&self, plan: &mut Plan) {
        plan.history.needs_clients = true;
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context
            .kv()?
            .confirm_anomaly(self.0, EVIDENCE_WITHIN)
            .await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}
