//! The judge: the verdict on a claim about a history, whether that is live or stored.

#[cfg(test)]
mod tests;

use std::fmt;

use crate::{Anomaly, ClientKind, History, Isolation, IsolationReport, Losses, Violation};

/// What must be true of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Claim {
    /// The operations on single keys are linearizable.
    Linearizable,
    /// The transactions have this isolation.
    Isolated(Isolation),
    /// The logs have no anomaly but doubled messages.
    ConsistentLogs,
    /// The final reads show each acknowledged write.
    NothingLost,
    /// No message of a log or a queue is doubled.
    NothingDoubled,
    /// It lacks this anomaly. A history *shows* the anomaly if it refutes this claim.
    Without(Anomaly),
    /// Everything that a stored history is checked for, with this isolation if it has transactions.
    Stored(Isolation),
}

/// The verdict on a claim.
#[derive(Debug)]
pub enum Judgement<E, G> {
    /// The claim is false. Any losses come first, since they often cause the other violations.
    Refuted(Vec<Found>),
    /// The evidence that a pass lacks.
    Gap(G),
    /// The evidence of a pass.
    Pass(E),
}

/// What a checker has found.
#[derive(Debug)]
pub enum Found {
    /// Acknowledged writes that are missing.
    Losses(Losses),
    /// Any other anomaly.
    Violation(Violation),
    /// A report with at least one violation.
    Isolation(IsolationReport),
}

impl Claim {
    /// The first violation of each kind that it forbids, without the account of losses.
    pub fn violations(self, history: &History) -> Vec<Found> {
        use Anomaly::{DoubledWrite, LostWrite};
        let only = |all: Vec<Violation>, is_forbidden: &dyn Fn(Anomaly) -> bool| -> Vec<Found> {
            let forbidden = all.into_iter().filter(|it| is_forbidden(it.anomaly));
            forbidden.map(Found::Violation).collect()
        };
        match self {
            Self::Linearizable => only(history.violations(), &|_| true),
            Self::Isolated(isolation) => {
                let report = history.check_transactions(isolation);
                Vec::from_iter((!report.violations.is_empty()).then_some(Found::Isolation(report)))
            }
            Self::ConsistentLogs => only(history.log_violations(), &|it| {
                it != DoubledWrite && it != LostWrite
            }),
            // Queues have no claim of consistency, so both of their claims forbid invented messages.
            Self::NothingLost => only(history.queue_violations(), &|it| it != DoubledWrite),
            Self::NothingDoubled => only(history.anomalies(), &|it| {
                it == DoubledWrite || history.kind() == ClientKind::Queues
            }),
            Self::Without(anomaly) => {
                let all = [history.anomalies(), history.lost_writes()].concat();
                only(all, &|it| it == anomaly)
            }
            Self::Stored(isolation) => {
                // Steps can use single keys beside clients of any kind.
                let mut found = Self::Linearizable.violations(history);
                found.extend(match history.kind() {
                    ClientKind::Transactions if found.is_empty() => {
                        Self::Isolated(isolation).violations(history)
                    }
                    ClientKind::Keys | ClientKind::Transactions => Vec::new(),
                    _ => only(history.anomalies(), &|it| {
                        it != LostWrite && (it != DoubledWrite || history.forbids_doubles)
                    }),
                });
                found
            }
        }
    }

    /// The losses that a failure of this claim reports.
    pub fn losses(self, history: &History) -> Option<Found> {
        match self {
            Self::Without(_) => None,
            // Its drain does not wait for missing messages, which may be merely late.
            Self::NothingDoubled if history.kind() == ClientKind::Queues => None,
            _ => history.losses().map(Found::Losses),
        }
    }

    fn forbids_losses(self) -> bool {
        match self {
            Self::ConsistentLogs | Self::NothingLost | Self::Stored(_) => true,
            Self::Isolated(isolation) => isolation.is_in_real_time(),
            Self::Linearizable | Self::NothingDoubled | Self::Without(_) => false,
        }
    }
}

impl History {
    /// The first violation of each kind that the checker of its clients finds. Transactions are held to the strongest level.
    pub fn anomalies(&self) -> Vec<Violation> {
        (self.kind().rules().anomalies)(self)
    }

    /// Judges `claim`. A violation or a loss is certain with any amount of `evidence`, so it comes before a gap.
    ///
    /// The caller supplies the evidence or its gap, because a live claim takes it when the clients stop, and adds why reads have failed.
    pub fn judge<E, G>(&self, claim: Claim, evidence: Result<E, G>) -> Judgement<E, G> {
        let mut found = claim.violations(self);
        if claim.forbids_losses() || !found.is_empty() {
            found.splice(..0, claim.losses(self));
        }
        if found.is_empty() {
            evidence.map_or_else(Judgement::Gap, Judgement::Pass)
        } else {
            Judgement::Refuted(found)
        }
    }
}

impl Found {
    /// The violation that a report draws.
    pub fn first(&self) -> &Violation {
        match self {
            Self::Losses(losses) => &losses.first,
            Self::Violation(violation) => violation,
            Self::Isolation(report) => &report.violations[0],
        }
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Losses(it) => it.fmt(f),
            Self::Violation(it) => it.fmt(f),
            Self::Isolation(it) => it.fmt(f),
        }
    }
}
