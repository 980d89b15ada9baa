//! The order of the catalogue: its parts follow what users do.

/// A part of the catalogue.
pub(super) struct Part {
    pub(super) title: &'static str,
    pub(super) note: Option<&'static str>,
    /// The titles of its step modules: the first line of each file, up to the colon.
    pub(super) modules: &'static [&'static str],
}

pub(super) const PARTS: &[Part] = &[
    Part {
        title: "Start a cluster",
        note: None,
        modules: &["Cluster", "Kinds"],
    },
    Part {
        title: "Ask and check values",
        note: None,
        modules: &[
            "Requests",
            "Commands",
            "Values",
            "Comparisons",
            "Invariants",
            "Logs",
            "Load",
            "Monitoring",
        ],
    },
    Part {
        title: "Stop and break nodes",
        note: None,
        modules: &[
            "Lifecycle",
            "Network faults",
            "Disk faults",
            "Random faults",
        ],
    },
    Part {
        title: "Check leaders, keys and consistency",
        note: None,
        modules: &["Leaders", "Keys", "Histories"],
    },
    Part {
        title: "Test a blockchain",
        note: Some("These phrases need [an application with a chain](../how-to/chains.md)."),
        modules: &[
            "Genesis",
            "Chain nodes",
            "Heights and finality",
            "Branches",
            "Mining",
            "Public chains",
            "Wallets",
            "Transactions",
            "Inclusion",
            "Fees",
            "Funding",
            "Faucets",
            "Workloads",
            "Declared scenarios",
            "Manual control",
        ],
    },
    Part {
        title: "Use running nodes",
        note: Some(
            "These phrases also attach to a running Compose project; the one that starts a copy is under [Cluster](#cluster).",
        ),
        modules: &["Sources"],
    },
    Part {
        title: "Test the projection node",
        note: Some(
            "**These phrases are not in the `trellis` command.** They belong to the suite in `fixtures/projection-cluster`.",
        ),
        modules: &[
            "Clusters of projection nodes",
            "Events",
            "Views",
            "Shards",
            "Poison",
            "Rebuilds",
        ],
    },
];
