//! The order of the catalogue. Its parts are the topics of `trellis steps`.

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
        title: "Ask nodes and check values",
        note: None,
        modules: &[
            "Requests",
            "Answers",
            "Recorded answers",
            "Repeated requests",
            "Requests in the background",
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
        title: "Stop, kill and restart",
        note: None,
        modules: &["Lifecycle", "Several nodes", "Snapshots"],
    },
    Part {
        title: "Network and disk faults",
        note: None,
        modules: &[
            "Network faults",
            "Disk faults",
            "Power and syncs",
            "Crash points",
            "Damaged files",
            "Clocks",
            "Declared faults",
            "Random faults",
        ],
    },
    Part {
        title: "Leaders and keys",
        note: None,
        modules: &[
            "Leaders",
            "Members",
            "Keys",
            "Histories",
            "Isolation",
            "Messages",
        ],
    },
    Part {
        title: "Chains",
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
            "Ledgers",
            "Declared scenarios",
            "Manual control",
        ],
    },
    Part {
        title: "Running nodes",
        note: Some(
            "These phrases also attach to a running Compose project; the one that starts a copy is under [Cluster](#cluster).",
        ),
        modules: &["Sources"],
    },
];

/// The phrases of `fixtures/projection-cluster`, which has a catalogue of its own.
pub(super) const PROJECTION: Part = Part {
    title: "Test the projection node",
    note: Some(
        "These phrases belong to the suite in this folder, and are not in the `trellis` command. [The book](../../docs/src/reference/steps.md#parameters) explains their parameters.",
    ),
    modules: &[
        "Clusters of projection nodes",
        "Events",
        "Views",
        "Shards",
        "Poison",
        "Rebuilds",
    ],
};
