//! The clients that a plan has, and those that its expectations need.

use trellis_sessions::CLIENT_KINDS;

use crate::kv::{ClientKind, ReplicatedKv};

/// What the workloads and expectations of a plan do with a history.
#[derive(Debug, Clone, Default)]
pub(crate) struct HistoryUse {
    pub(crate) has_port: bool,
    /// The kinds of clients that this port does not serve, with what it would need.
    pub(crate) lacking: Vec<(ClientKind, &'static str)>,
    pub(crate) clients: Option<ClientKind>,
    /// The clients that each expectation needs; none for any.
    pub(crate) needed: Vec<Option<ClientKind>>,
    pub(crate) is_judged: bool,
}

impl HistoryUse {
    /// The state before any workload, for an application with this port.
    pub(crate) fn of(port: &dyn ReplicatedKv) -> Self {
        let lacking = CLIENT_KINDS.map(|it| port.lacks(it.into()).map(|needed| (it, needed)));
        Self {
            has_port: true,
            lacking: lacking.into_iter().flatten().collect(),
            ..Self::default()
        }
    }

    /// Whether the application serves clients of any kind.
    pub(crate) fn serves_any(&self) -> bool {
        self.has_port && self.lacking.len() < CLIENT_KINDS.len()
    }

    pub(crate) fn mistake(&self) -> Option<&'static str> {
        let is_unmet = |needed: &&Option<ClientKind>| {
            self.clients.is_none() || needed.is_some() && **needed != self.clients
        };
        Some(match (self.needed.iter().find(is_unmet), self.clients) {
            (Some(Some(ClientKind::Transactions)), _) => {
                "an expectation about isolation needs the workload `transactions`"
            }
            (Some(Some(ClientKind::Logs)), _) => {
                "an expectation about logs needs the workload `logs`"
            }
            (Some(_), _) => "an expectation about the history needs the workload `clients`",
            (None, Some(_)) if self.needed.is_empty() && !self.is_judged => {
                "nothing judges the history of the clients; expect `linearizable`, `isolation`, `consistent_logs` or `nothing_lost`"
            }
            (None, _) => return None,
        })
    }
}
