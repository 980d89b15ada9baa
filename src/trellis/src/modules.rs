//! The modules of the facade, one for each layer.
//!
//! Each names its supported items: those that the manual and its samples use, and the types in their signatures.
//! A hidden glob keeps all other paths of the layer working. `api.txt` lists the supported names.

/// Applications that a file describes.
pub mod apps {
    #[doc(hidden)]
    pub use trellis_apps::*;
    pub use trellis_apps::{
        Answer, AppFile, ChainClient, ChainTable, FileApp, NodeClient, Request, RequestError,
        Variables,
    };
    #[allow(hidden_glob_reexports)]
    mod __private {}
}

/// The ports that applications and backends implement.
pub mod bootstrap {
    #[doc(hidden)]
    pub use trellis_bootstrap::*;
    #[allow(hidden_glob_reexports)]
    mod __private {}
    pub use trellis_bootstrap::{
        AbandonedRun, Address, Application, ArtifactFile, AttachError, AttachProvider,
        ClusterRequest, Damage, Deployer, DiscoveredNode, Discovery, DiskChange, DynError,
        ExitReport, FaultSupport, FileMode, FilePattern, ForeignListener, InitOutputs, InitRunner,
        InitStage, Instance, Interference, LogAlarms, LogTail, MissingNode, NetworkControl,
        NodeCommand, NodeControl, NodePlan, NodePort, NodeProfile, PeerPlan, Placement, PortAccess,
        PortSpec, Probe, ProviderError, Provisioning, ReapError, ReapReport, Resource, RunLedger,
        SelfDescription, SharedInventory, Shutdown, StopReport, StopSignal, Transport,
        delegate_application,
    };

    // The same module as at the root, so that globs of both do not conflict.
    #[doc(hidden)]
    pub use super::domain;
}

/// Sources of blocks, and the observer that follows them.
pub mod chain {
    #[doc(hidden)]
    pub use trellis_chain::*;
    #[allow(hidden_glob_reexports)]
    mod __private {}
    pub use trellis_chain::{
        Block, BlockId, BlockRef, ChainEvent, ChainIdentity, ChainObserver, ChainObserverConfig,
        ChainSource, ChainView, Entry, Graph, Head, IdError, Inclusion, Mode, NodeView, Output,
        OutputId, Owner, Peers, SourceError, SourceErrorKind, StartAt, Submitted, Transaction,
        TxId, Wallet, WalletUnknown,
    };
}

/// Nodes, their addresses and their owners, as plain values.
pub mod domain {
    #[doc(hidden)]
    pub use trellis_domain::*;
    #[allow(hidden_glob_reexports)]
    mod __private {}
    pub use trellis_domain::{
        AppName, Capability, CapabilitySet, Credential, Endpoint, EndpointError, EndpointName,
        Evidence, ExternalNode, HostPort, KindName, ManagedNode, NameError, NetworkIdentity,
        NoEndpoint, NoEvidence, NodeHandle, NodeInventory, NodeName, NodeSighting, NodeState,
        Operation, Origin, OwnedNode, Ownership, PeerId, Permit, RunId, Secret, UnknownNode,
        VerdictKind,
    };
}

/// The HTTP client for requests to nodes.
pub mod http {
    pub use node_http::client;
    #[doc(hidden)]
    pub use node_http::*;
    #[allow(hidden_glob_reexports)]
    mod __private {}
}

/// The port of the steps about leaders and keys.
pub mod kv {
    #[doc(hidden)]
    pub use trellis_scenario::kv::*;
    pub use trellis_scenario::kv::{
        Anomaly, Isolation, KvError, KvFeature, KvSession, ListAction, MemberChange, MemberView,
        Offset, Read, ReplicaView, ReplicatedKv,
    };
}

/// Faults of the links between nodes.
pub mod network {
    #[doc(hidden)]
    pub use trellis_network::*;
    pub use trellis_network::{
        Counters, Impairment, InvalidFault, Loss, NetworkControl, NetworkError, NetworkFault,
        NetworkState, Rate,
    };
}

/// Observers, which poll nodes in the background, and waits on what they see.
pub mod observation {
    #[doc(hidden)]
    pub use trellis_observation::*;
    pub use trellis_observation::{
        Backlog, Cursor, DynError, ObservationConfig, ObservationHandle, ObservationRuntime,
        ObservationStatus, Observed, ObservedSource, Observer, PollFailure, SourcePoll,
        SourcePollError, SourceProvider, StaticSources, WaitError, poll_sources,
    };
}

/// A running cluster, with its operations, background tasks and journal.
pub mod runtime {
    #[doc(hidden)]
    pub use trellis_runtime::*;
    pub use trellis_runtime::{Cluster, Journal, OperationError, SharedInventory, Tasks};
    #[allow(hidden_glob_reexports)]
    mod __private {}
}

/// Scenarios in Rust: a topology, workloads and expectations.
pub mod scenario {
    #[doc(hidden)]
    pub use trellis_scenario::*;
    #[allow(hidden_glob_reexports)]
    mod __private {}
    pub use trellis_scenario::{
        AllSubmitted, Always, CallFault, Clients, CommandFile, ConsistentLogs, Context,
        Convergence, DamagedFiles, DeclaredFault, DeployScenario, DiskFailure, Expectation,
        Failure, Fault, FaultKind, Faults, FinalTransactions, Finally, FullDisk, Impairment,
        Inscriptions, InvalidScenario, Isolated, Kills, Latency, Linearizable, Liveness, Load,
        Loss, Monitoring, Needs, NetworkFault, NetworkFaults, NoFailedRequest, NodeClient,
        NodeClients, NodeValues, NothingDoubled, NothingLost, Observations, Pauses, Plan,
        PowerLoss, RandomFaults, Rate, Reads, Report, Requests, Restarts, Runner, Scenario,
        ScenarioApp, ScenarioBuilder, ScenarioFailed, Shape, Shows, StepError, StepResult,
        Topology, Transfers, Workload, Writes,
    };

    // The same module as at the root, so that globs of both do not conflict.
    #[doc(hidden)]
    pub use super::kv;

    /// The port of the steps about chains and wallets.
    pub mod chain {
        #[doc(hidden)]
        pub use trellis_scenario::chain::*;
        pub use trellis_scenario::chain::{
            AccountRef, BuiltTransaction, ChainApp, ChainDeployment, ChainFeature, ChainOptions,
            ChainSession, ChainWallets, Defect, Faucet, FeeByInputs, FeeSponsor, NamedWallet,
            Payload, Reservation, WalletResource, WalletView, Witnesses,
        };
    }
}

/// The settings of a run.
pub mod settings {
    #[doc(hidden)]
    pub use trellis_settings::*;
    pub use trellis_settings::{ColorChoice, RunSettings, TomlError};
}

/// The World, the parameters of steps, and the harness.
pub mod steps {
    #[doc(hidden)]
    pub use trellis_steps::*;
    pub use trellis_steps::{
        Count, Effect, Ending, Evidence, Extension, Harness, Needs, NodeRef, Passed, Port, Program,
        Recorded, StepArguments, StepError, StepResult, Subject, SuiteApp, TrellisWorld, Verdict,
        Within, effects, expands, rows_of,
    };

    #[allow(hidden_glob_reexports)]
    mod __private {}
}

/// The applications that ship with Trellis.
pub mod systems {
    #[doc(hidden)]
    pub use trellis_systems::*;
    pub use trellis_systems::{applications, bitcoin, devchain, logos, openraft, serve_as_node};
}
