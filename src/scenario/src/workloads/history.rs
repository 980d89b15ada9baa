//! The clients of a history as a workload, and the expectations about that history.

use std::{fmt, time::Duration};

use trellis_macros::async_trait;

use crate::{
    Context, Expectation, Plan, StepResult, Workload,
    kv::{Anomaly, ClientKind, Isolation, KvSession},
};

/// How long the clients may need to complete their evidence after the workloads.
const EVIDENCE_WITHIN: Duration = Duration::from_secs(30);

/// Clients that stay with one node each, and write unique values to shared keys, lists or logs.
///
/// An expectation must judge their history: [`Linearizable`], [`Isolated`], [`ConsistentLogs`], [`NothingLost`](crate::NothingLost) or [`Shows`].
#[derive(Debug, Clone, Copy)]
pub struct Clients {
    kind: ClientKind,
    count: usize,
    keys: usize,
    give_up_after: Option<Duration>,
}

impl Clients {
    /// `count` clients that read, write and swap this many keys.
    pub fn sharing(count: usize, keys: usize) -> Self {
        Self::of(ClientKind::Keys, count, keys)
    }

    /// `count` clients that run transactions on this many lists at a time.
    pub fn with_transactions(count: usize, keys: usize) -> Self {
        Self::of(ClientKind::Transactions, count, keys)
    }

    /// `count` clients that send to this many logs, and poll them.
    pub fn with_logs(count: usize, logs: usize) -> Self {
        Self::of(ClientKind::Logs, count, logs)
    }

    /// `count` clients that enqueue to this many queues, and dequeue from them.
    pub fn with_queues(count: usize, queues: usize) -> Self {
        Self::of(ClientKind::Queues, count, queues)
    }

    fn of(kind: ClientKind, count: usize, keys: usize) -> Self {
        Self {
            kind,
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
        let (_, shared) = self.kind.words();
        write!(f, "{} clients on {} {shared}", self.count, self.keys)
    }
}

#[async_trait]
impl Workload for Clients {
    fn plan(&self, plan: &mut Plan) {
        match plan.history.lacking.iter().find(|it| it.0 == self.kind) {
            Some((_, needed)) if self.kind != ClientKind::Keys => {
                plan.refuse(format!("{self}: the application needs {needed}"));
            }
            None if self.kind != ClientKind::Keys && plan.history.has_port => {}
            _ => plan.require_kv(self),
        }
        let other = plan.history.clients.replace(self.kind);
        if other.is_some_and(|it| it != self.kind) {
            plan.refuse(format!(
                "{self}: other clients need a scenario of their own"
            ));
        }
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
        kv.start_clients_of(self.kind, self.count, self.keys)
            .await?;
        context.stop.cancelled().await;
        // A fault that has begun goes on until it is healed, and would prove nothing without clients.
        let _healed = context.arbiter.all().await;
        kv.stop_clients().await;
        Ok(())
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
        plan.history.needed.push(Some(ClientKind::Keys));
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context.kv()?.confirm_linearizable(EVIDENCE_WITHIN).await?;
        context.record_evidence(self, evidence);
        Ok(())
    }
}

/// The transactions of the [`Clients`] have an isolation level, and are enough to show it.
#[derive(Debug, Clone, Copy)]
pub struct Isolated(Isolation);

impl Isolated {
    /// This level, or a stronger one.
    pub fn at(isolation: Isolation) -> Self {
        Self(isolation)
    }
}

impl fmt::Display for Isolated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the transactions are {}", self.0)
    }
}

#[async_trait]
impl Expectation for Isolated {
    fn plan(&self, plan: &mut Plan) {
        plan.history.needed.push(Some(ClientKind::Transactions));
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let confirmed = context.kv()?.confirm_isolation(self.0, EVIDENCE_WITHIN);
        context.record_evidence(self, confirmed.await?);
        Ok(())
    }
}

/// No message of the [`Clients`] is lost, skipped or reordered, and each offset has only one.
#[derive(Debug, Clone, Copy)]
pub struct ConsistentLogs {
    allows_doubles: bool,
}

impl ConsistentLogs {
    /// A message may be in its log twice.
    pub fn at_least_once() -> Self {
        Self {
            allows_doubles: true,
        }
    }

    /// No message may be doubled either.
    pub fn exactly_once() -> Self {
        Self {
            allows_doubles: false,
        }
    }
}

impl fmt::Display for ConsistentLogs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the logs are consistent")?;
        if !self.allows_doubles {
            f.write_str(", and no message is doubled")?;
        }
        Ok(())
    }
}

#[async_trait]
impl Expectation for ConsistentLogs {
    fn plan(&self, plan: &mut Plan) {
        plan.history.needed.push(Some(ClientKind::Logs));
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let mut evidence = context.kv()?.confirm_logs(EVIDENCE_WITHIN).await?;
        if !self.allows_doubles {
            evidence = context.kv()?.confirm_no_doubles(EVIDENCE_WITHIN).await?;
        }
        context.record_evidence(self, evidence);
        Ok(())
    }
}

/// No message of the [`Clients`] is in its log twice, or is delivered twice by its queue.
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct NothingDoubled;

impl fmt::Display for NothingDoubled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("no message is doubled")
    }
}

#[async_trait]
impl Expectation for NothingDoubled {
    fn plan(&self, plan: &mut Plan) {
        let queues = plan.history.clients.filter(|it| *it == ClientKind::Queues);
        plan.history.needed.push(queues.or(Some(ClientKind::Logs)));
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = context.kv()?.confirm_no_doubles(EVIDENCE_WITHIN).await?;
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
        plan.history.needed.push(None);
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let confirmed = context.kv()?.confirm_anomaly(self.0, EVIDENCE_WITHIN);
        context.record_evidence(self, confirmed.await?);
        Ok(())
    }
}
