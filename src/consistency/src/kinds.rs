//! The table of the kinds of clients: the words, the stored format and the checker of each.

use crate::{ClientKind, Gap, History, Isolation, Violation, coverage::Judged, lost::Account};

/// All kinds, in the order of their declaration.
pub const CLIENT_KINDS: [ClientKind; 4] = [
    ClientKind::Keys,
    ClientKind::Transactions,
    ClientKind::Logs,
    ClientKind::Queues,
];

/// How the histories of one kind of client are described, stored and checked.
pub(crate) struct Rules {
    /// What its clients do.
    activity: &'static str,
    /// What they share.
    pub(crate) shared: &'static str,
    /// What a violation calls the key of an operation.
    pub(crate) noun: &'static str,
    /// The version of the text form that can hold all its operations. The last kind has the latest.
    pub(crate) format_version: u64,
    /// The first violation of each kind.
    pub(crate) anomalies: fn(&History) -> Vec<Violation>,
    /// The evidence that a pass lacks, beyond what all kinds need.
    pub(crate) gap: fn(&History, &Judged<'_>) -> Option<Gap>,
    /// The acknowledged writes that each final read shows or lacks.
    pub(crate) accounts: fn(&History) -> Vec<Account<'_>>,
    /// The lists, logs or queues that may have a value, and so need a final read.
    pub(crate) to_read: fn(&History) -> Vec<&str>,
}

impl ClientKind {
    /// For messages: what clients of this kind do, and what they share.
    #[doc(hidden)]
    pub fn words(self) -> (&'static str, &'static str) {
        let rules = self.rules();
        (rules.activity, rules.shared)
    }

    pub(crate) const fn rules(self) -> Rules {
        match self {
            Self::Keys => Rules {
                activity: "use single keys",
                shared: "keys",
                noun: "key",
                format_version: 2,
                anomalies: History::violations,
                gap: |_, judged| judged.gap_of_keys(),
                accounts: History::accounts_of_keys,
                to_read: |_| Vec::new(),
            },
            Self::Transactions => Rules {
                activity: "run transactions",
                shared: "lists",
                noun: "key",
                format_version: 2,
                anomalies: |history| {
                    let strongest = Isolation::STRICTLY_SERIALIZABLE;
                    history.check_transactions(strongest).violations
                },
                gap: |history, judged| history.gap_of_transactions(judged.counts_since(0)),
                accounts: |history| history.accounts_of_lists().collect(),
                to_read: |history| history.lists().collect(),
            },
            Self::Logs => Rules {
                activity: "use logs",
                shared: "logs",
                noun: "log",
                format_version: 2,
                anomalies: History::log_violations,
                gap: |history, _| history.gap_of_logs(),
                accounts: History::accounts_of_logs,
                to_read: |history| history.logs().collect(),
            },
            Self::Queues => Rules {
                activity: "use queues",
                shared: "queues",
                noun: "queue",
                format_version: 3,
                anomalies: History::queue_violations,
                gap: |history, _| history.gap_of_queues(),
                accounts: |history| history.accounts_of_queues().collect(),
                to_read: |history| history.queues().collect(),
            },
        }
    }
}
