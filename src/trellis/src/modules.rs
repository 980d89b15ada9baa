//! The modules of the facade, one for each layer.
//!
//! Each names its supported items: those that the manual and its samples use, and the types in their signatures.
//! Every name here is a promise to users, and has a line in `tests/surface.txt`.

/// Applications that a file describes.
pub mod apps {
    pub use trellis_apps::{AppFile, ChainClient, ChainTable, FileApp, NodeClient};
    pub use trellis_requests::{Answer, Request, RequestError, Variables};
}

/// The ports that applications and backends implement.
pub mod bootstrap {
    pub use trellis_bootstrap::{
        AbandonedRun, Address, Application, ArtifactFile, AttachError, AttachProvider,
        ClusterHooks, ClusterLayout, ClusterRequest, Damage, Deployer, DiscoveredNode, Discovery,
        DiskChange, DynError, ExitReport, FailedCheck, FaultSupport, FileMode, FilePattern,
        ForeignListener, InitOutputs, InitRunner, InitStage, Instance, Interference, LogAlarms,
        LogTail, Loss, MissingNode, NetworkControl, NodeAction, NodeCommand, NodeControl,
        NodeOperations, NodePlan, NodePort, NodeProfile, PeerPlan, Placement, PortAccess, PortSpec,
        Probe, ProviderError, Provisioning, ReapError, ReapReport, Resource, RunLedger,
        SelfDescription, SharedInventory, Shutdown, StopReport, StopSignal, Supervisor, Transport,
        delegate_application,
    };
}

/// Sources of blocks, and the observer that follows them.
pub mod chain {
    pub use trellis_chain::{
        Block, BlockId, BlockPosition, BlockRef, ChainEvent, ChainIdentity, ChainObserver,
        ChainObserverConfig, ChainSource, ChainView, Entry, Finality, Freshness, Graph, Head,
        IdError, Inclusion, LedgerConfig, Mode, NodeView, Output, OutputId, Owner, Peers,
        SourceError, SourceErrorKind, StartAt, Submitted, Transaction, TxId, Wallet, WalletUnknown,
    };

    /// Bitcoin Core, Knots and Litecoin Core as sources of blocks.
    pub mod bitcoin {
        pub use trellis_systems::bitcoin::rpc::{
            BitcoinRpc, BitcoinSource, FINALITY_DEPTH, RawTransaction,
        };

        /// Error codes of the JSON-RPC.
        pub mod code {
            pub use trellis_systems::bitcoin::rpc::code::WARMING_UP;
        }
    }

    /// How a source reaches its node.
    pub mod http {
        pub use trellis_chain::http::{HttpAuth, HttpConfig, HttpConfigError};
    }

    /// The comparison of nodes with public peers.
    pub mod sync {
        pub use trellis_chain::sync::{
            LocalState, LocalStatus, NoTarget, PeerState, PeerStatus, SyncCheck, SyncObserver,
            SyncRules, SyncVerdict, SyncView, Verdict,
        };
    }
}

/// Nodes, their addresses and their owners, as plain values.
pub mod domain {
    pub use trellis_domain::{
        AppName, AttachSpec, Capability, CapabilitySet, Credential, Endpoint, EndpointError,
        EndpointName, Evidence, ExternalNode, HostPort, KindName, ManagedNode, NameError,
        NetworkIdentity, NoEndpoint, NoEvidence, NodeFacts, NodeHandle, NodeIdentity,
        NodeInventory, NodeName, NodeSighting, NodeState, Operation, Origin, OwnedNode, Ownership,
        PeerId, Permit, RunId, Secret, UnknownNode, VerdictKind,
    };
}

/// The HTTP client for requests to nodes.
pub mod http {
    pub use node_http::client;
}

/// The port of the steps about leaders and keys.
pub mod kv {
    pub use trellis_scenario::kv::{
        Action, Anomaly, ClientKind, Isolation, KvError, KvFeature, KvSession, ListAction,
        MemberChange, MemberView, Offset, Performed, Read, ReplicaView, ReplicatedKv,
    };
}

/// Faults of the links between nodes.
pub mod network {
    pub use trellis_network::{
        Counters, Impairment, InvalidFault, Loss, NamedPort, NetworkControl, NetworkError,
        NetworkFault, NetworkState, Rate,
    };
}

/// Observers, which poll nodes in the background, and waits on what they see.
pub mod observation {
    pub use trellis_observation::{
        Backlog, Cursor, DynError, ObservationConfig, ObservationHandle, ObservationRuntime,
        ObservationStatus, Observed, ObservedSource, Observer, PollFailure, SourcePoll,
        SourcePollError, SourceProvider, StaticSources, WaitError, poll_sources,
    };
}

/// A running cluster, with its operations, background tasks and journal.
pub mod runtime {
    pub use trellis_runtime::{Cluster, Journal, OperationError, SharedInventory, Tasks};
}

/// Scenarios in Rust: a topology, workloads and expectations.
pub mod scenario {
    pub use trellis_scenario::{
        AllSubmitted, Always, CallFault, Clients, CommandFile, ConsistentLogs, Context,
        Convergence, DamagedFiles, DeclaredFault, DeployScenario, DiskFailure, Expectation,
        Failure, Fault, FaultKind, Faults, FinalTransactions, Finally, FullDisk, Impairment,
        Inscriptions, InvalidScenario, Isolated, Kills, Latency, Linearizable, Liveness, Load,
        Loss, Monitoring, Needs, NetworkFault, NetworkFaults, NoFailedRequest, NodeClient,
        NodeClients, NodeValues, NothingDoubled, NothingLost, Observations, Pauses, Plan,
        PowerLoss, Query, RandomFaults, Rate, Reads, Report, Requests, Restarts, Runner, Scenario,
        ScenarioApp, ScenarioBuilder, ScenarioFailed, Shape, Shows, StepError, StepResult,
        Topology, Transfers, Workload, Writes,
    };

    /// The port of the steps about chains and wallets.
    pub mod chain {
        pub use trellis_scenario::chain::{
            AccountRef, BuiltTransaction, ChainApp, ChainDeployment, ChainFeature, ChainOptions,
            ChainSession, ChainWallets, Defect, Faucet, FeeByInputs, FeeSponsor, NamedWallet, Pace,
            Payload, Reservation, WalletResource, WalletView, Witnesses,
        };
    }
}

/// The settings of a run.
pub mod settings {
    pub use trellis_settings::{ColorChoice, RunSettings, TomlError};
}

/// The World, the parameters of steps, and the harness.
pub mod steps {
    pub use trellis_domain::Evidence;
    pub use trellis_harness::{
        Harness, effects, expands,
        phrase::{Count, Effect, NodeRef, Recorded, StepArguments, Subject, Within, rows_of},
        world::{Ending, Extension, Passed, Port, SuiteApp, TrellisWorld, Verdict},
    };
    pub use trellis_sessions::{Needs, Program, StepError, StepResult};
}

/// The applications that ship with Trellis.
pub mod systems {
    pub use trellis_systems::{Starter, applications, serve_as_node};

    /// Bitcoin Core, Knots and Litecoin Core.
    pub mod bitcoin {
        pub use trellis_systems::bitcoin::{BitcoinApp, BitcoinError, BitcoinPort, USER};
    }

    /// The small blockchain that is built into Trellis.
    pub mod devchain {
        pub use trellis_systems::devchain::application;
    }

    /// The Logos blockchain.
    pub mod logos {
        pub use trellis_systems::logos::{LogosApp, LogosError, LogosPort, rehearsal};
    }

    /// The key-value store on Raft that is built into Trellis.
    pub mod openraft {
        pub use trellis_systems::openraft::OpenRaftPort;
    }
}
