//! Imports every public path of the libraries of 0.1.1, hidden ones included. Generated from their rustdoc JSON.
//!
//! It compiles only if no path was removed.

#![allow(deprecated, unused_imports, reason = "only the paths matter")]

mod members;

// The re-exports of the crate `cucumber` that steps and their macros use.
use cucumber::codegen::{collect as _, inventory as _, submit as _};
use cucumber::{
    Parameter as _, World as _, gherkin as _, given as _, step as _, then as _, when as _,
};
use trellis::codegen::{collect as _, inventory as _, submit as _};

use bitcoin_node::{BitcoinApp as _, BitcoinError as _, Flavour as _, USER as _};

use cfgsync_adapter::{
    CachedSnapshotMaterializer as _, CatalogConfigSource as _, CatalogError as _,
    DeploymentAdapter as _, DeploymentMaterializer as _, DynCfgsyncError as _, Expected as _,
    MaterializeError as _, MaterializingConfigSource as _, NodeArtifacts as _,
    NodeArtifactsCatalog as _, NodeArtifactsMaterializer as _, RegistrationSnapshot as _,
    RegistrationSnapshotMaterializer as _, SnapshotConfigSource as _, TypedRegistration as _,
};

use cfgsync_artifacts::{
    ArtifactConflict as _, ArtifactContent as _, ArtifactFile as _, ArtifactSet as _,
    FileMode as _, FileModeError as _,
};

use cfgsync_core::internal::{
    Failure as _, Transport as _, Version as _, from_yaml as _, listen as _, serve_deployment as _,
};
use cfgsync_core::{
    ArtifactFile as _, BearerToken as _, Bundle as _, BundleConfigSource as _, BundleError as _,
    BundleNode as _, BundlePlace as _, CfgsyncClient as _, CfgsyncServerState as _,
    ClientError as _, ClientLimits as _, ConfigResolution as _, ConfigStatus as _, Deployment as _,
    DynCfgsyncError as _, ErrorBody as _, FileMode as _, MetadataError as _,
    NodeArtifactsBundle as _, NodeArtifactsBundleError as _, NodeArtifactsPayload as _,
    NodeConfigSource as _, NodeRegistration as _, Nodes as _, NotReady as _, RegisterError as _,
    RegisterOutcome as _, RegistrationLimits as _, RegistrationOverview as _,
    RegistrationPayload as _, RegistrationRecord as _, RegistrationStore as _, Registry as _,
    SCHEMA_VERSION as _, ServerLimits as _, StaticConfigSource as _, StoredRegistrations as _,
    WaitProgress as _, WaitState as _, bind_loopback as _, build_cfgsync_router as _,
    decode_registration as _, in_short as _, internal as _, serve_cfgsync as _,
};

use cfgsync_runtime::command::{
    ClientRunError as _, client_main as _, run_cfgsync_client_from_env as _, server_main as _,
};
use cfgsync_runtime::{
    ArtifactOutputMap as _, CfgsyncClient as _, CfgsyncServerConfig as _, CfgsyncServingMode as _,
    ClientError as _, ClientRunError as _, ClientSettings as _, EnvironmentError as _,
    FETCH_WITHIN as _, FetchError as _, ListeningCfgsync as _, OutputError as _, PathProblem as _,
    ServeError as _, ServerConfigError as _, WriteError as _, command as _,
    fetch_and_write_artifacts as _, fetch_and_write_with as _, register_and_fetch_artifacts as _,
    run_cfgsync_client_from_env as _, serve_cfgsync as _, serve_cfgsync_from_config as _,
    serve_snapshot_cfgsync as _, write_artifacts as _,
};

use cucumber::codegen as _;
use cucumber::codegen::{
    Deferred as _, Expression as _, StepPattern as _, step_pattern as _, step_regex as _,
};

use deployer_contract::contract::{
    a_delay_and_a_cut_apply_to_their_directions as _,
    a_node_is_initialised_upgraded_and_stopped_by_its_signal as _,
    a_node_that_ignores_a_stop_is_killed_after_the_grace as _,
    a_node_with_network_faults_is_initialised_and_upgraded as _,
    a_paused_node_answers_again_when_resumed as _, a_paused_node_can_be_stopped_and_killed as _,
    a_reap_removes_all_resources_of_a_killed_harness as _,
    a_restarted_node_keeps_its_data_and_gets_the_new_files as _,
    a_teardown_interrupts_a_stop_and_can_be_repeated as _,
    an_isolation_holds_across_a_restart_until_it_is_healed as _,
    an_operation_in_the_wrong_state_is_rejected as _,
    batches_of_datagrams_cross_a_healthy_and_a_disturbed_link as _,
    configuration_is_collected_without_secrets as _,
    logs_are_written_immediately_and_kept_after_the_teardown as _,
    nodes_have_their_files_and_can_be_reached as _,
    only_ends_that_were_not_requested_are_reported as _,
    saved_data_can_be_restored_on_the_same_and_on_another_node as _,
};
use deployer_contract::{
    Backend as _, SOON as _, TestCluster as _, TestNode as _, ask as _, ask_until_answered as _,
    command as _, contract as _, contract_tests as _, copy_program as _, http as _, node as _,
    owned as _, permit as _, program as _, serve as _, skip as _, unique as _, until as _,
};

use devchain::node::{NodeConfig as _, main as _};
use devchain::transaction::{
    Block as _, Header as _, MantleTx as _, Note as _, Op as _, OpProof as _, Payload as _,
    SignedTransaction as _, note_id as _,
};
use devchain::{
    Account as _, BlockId as _, DevchainClient as _, FEE as _, Genesis as _, Id as _,
    InsufficientFunds as _, InvalidId as _, Ledger as _, NoteId as _, Notes as _, PublicKey as _,
    TxError as _, TxId as _, Wallet as _, node as _, transaction as _,
};

use fixture_node::{
    ApiError as _, ClientError as _, DynError as _, Journal as _, JsonClient as _, json as _,
    listen as _, read_yaml as _, run as _, run_with as _, serve as _,
};

use logos_node::{LogosApp as _, LogosError as _};

use node_http::{
    BodyError as _, Connections as _, HttpError as _, PrivateTls as _, RateLimit as _,
    SendError as _, TlsError as _, body as _, builder as _, client as _, followed_redirect as _,
    unix_client as _, without_redirects as _,
};

use opaque::Opaque as _;

use openraft_kv::node::{Faults as _, NodeConfig as _, main as _, rough_main as _};
use openraft_kv::{
    ClientError as _, KvClient as _, KvError as _, Member as _, NodeId as _, NodeState as _,
    OpenRaftKv as _, OpenRaftObserver as _, RaftEvent as _, RaftSnapshot as _, RaftState as _,
    node as _,
};

use projection::command::main as _;
use projection::decisions::{
    Decision as _, DecisionError as _, GenerationPlan as _, GenerationState as _, ViewPlan as _,
};
use projection::health::{
    COMMIT as _, Check as _, GenerationReport as _, Health as _, Info as _, Report as _,
};
use projection::http::{Api as _, ApiError as _, Quarantined as _};
use projection::manifest::{
    ManifestError as _, ProgramText as _, Projection as _, ProjectionManifest as _,
};
use projection::node::{
    GenerationStatus as _, Held as _, Member as _, Members as _, Node as _, NodeState as _,
    NodeStatus as _, Role as _, Route as _, StartError as _, Verified as _, VerifyError as _,
};
use projection::program::{
    CompileError as _, Meta as _, Outcome as _, Program as _, ProgramError as _,
};
use projection::quarantine::{
    Body as _, Fault as _, PoisonPolicy as _, Record as _, RecordKey as _,
};
use projection::query::{
    Answer as _, Consistency as _, CursorKey as _, Got as _, Query as _, QueryEngine as _,
    QueryError as _, QueryLimits as _, Row as _, read as _,
};
use projection::settings::{
    Cutover as _, LogFormat as _, Secret as _, Settings as _, SettingsError as _, Tokens as _,
};
use projection::shards::{SHARDS as _, ShardId as _, ShardSet as _};
use projection::storage::{
    Checkpoint as _, Part as _, Snapshot as _, StorageError as _, ViewStore as _,
};
use projection::stream::{BlockedReason as _, Interruption as _, StreamError as _};
use projection::types::{
    Envelope as _, KEY_BYTES_MAX as _, KeyError as _, StoredView as _, TenantId as _,
    TenantScope as _, Text as _, ViewId as _, ViewKey as _, ViewTable as _, ViewType as _,
};
use projection::{
    command as _, decisions as _, health as _, http as _, manifest as _, node as _, program as _,
    quarantine as _, query as _, settings as _, shards as _, storage as _, stream as _, types as _,
};

use projection_cluster::disk::is_allowed as _;
use projection_cluster::steps::{ProjectionPort as _, SERVER_VARIABLE as _, server as _};
use projection_cluster::{ProjectionApp as _, disk as _, steps as _};

use readable::{
    NodeUrl as _, conceal as _, in_one_line as _, is_github_actions as _, json as _, line as _,
    mask as _, mask_json as _, masked as _, rounded as _, text as _, with_causes as _,
    without_workflow_commands as _,
};

use rough_proxy::{Outage as _, RoughProxy as _, Roughness as _};

use test_support::bitcoin::BitcoinPort as _;
use test_support::bitcoin_outsiders::BitcoinOutsiders as _;
use test_support::chain_outsiders::ChainOutsiders as _;
use test_support::devchain::DevchainPort as _;
use test_support::etcd_kv::{EtcdPort as _, http_client as _};
use test_support::etcd_outside::EtcdOutsiders as _;
use test_support::logos::{LogosPort as _, VARIABLE as _, devchain as _, logos as _, program as _};
use test_support::long_chain::{LongChain as _, LongChainNode as _, Roughness as _};
use test_support::machine::{
    has as _, has_docker as _, has_etcd as _, has_namespaces as _, list_as_skipped as _,
};
use test_support::openraft::OpenRaftPort as _;
use test_support::outsiders::RaftOutsiders as _;
use test_support::port_conflict::PortConflict as _;
use test_support::prometheus::Prometheus as _;
use test_support::signals::Signals as _;
use test_support::sleeper::Sleeper as _;
use test_support::squatter::Squatted as _;
use test_support::steps::foreign::secret as _;
use test_support::steps::{Programs as _, foreign as _};
use test_support::test_folder::{TestFolder as _, node as _, processes_of as _};
use test_support::trellis_command::{
    Printed as _, Running as _, TrellisCommand as _, is_alive as _, signal as _,
};
use test_support::{
    bitcoin as _, bitcoin_outsiders as _, bitcoin_wallets as _, chain_outsiders as _,
    copy_program as _, devchain as _, etcd_kv as _, etcd_outside as _, logos as _, long_chain as _,
    machine as _, openraft as _, outsiders as _, port_conflict as _, prometheus as _, signals as _,
    sleeper as _, squatter as _, steps as _, test_folder as _, trellis_command as _,
};

use trellis::apps::data::{
    fill_condition as _, fill_json as _, fill_text as _, placeholder as _, without_comments as _,
};
use trellis::apps::{
    Answer as _, AppFile as _, BindingKey as _, ChainBlock as _, ChainClient as _, ChainError as _,
    ChainTable as _, Claim as _, Comparison as _, Condition as _, Excuse as _, FileApp as _,
    Guard as _, Headers as _, KeyConnection as _, KeyError as _, LogMarks as _, LogSearch as _,
    NodeClient as _, Proof as _, Quantifier as _, Reading as _, RepeatedRequest as _,
    ReplicaField as _, ReplicaState as _, Request as _, RequestError as _, SILENCE_MAX as _,
    Unmet as _, Unread as _, ValueRef as _, ValuesObserver as _, ValuesView as _, Variables as _,
    WatchHost as _, Watcher as _, WrittenPhrase as _, count_lines as _, data as _, is_same as _,
    is_same_in_any_order as _, json_text as _, literal as _, nodes_variable as _, parse_json as _,
    shown as _,
};
use trellis::bootstrap::backend::exit_status::{crash as _, describe as _};
use trellis::bootstrap::backend::node_log::{
    CopiedLog as _, LogPart as _, Marker as _, mark as _, open as _, parts as _, remove as _,
    tail as _, without_escapes as _,
};
use trellis::bootstrap::backend::supervision::{
    Supervision as _, changed_calls as _, interfere as _, require as _, undo as _,
};
use trellis::bootstrap::backend::{
    ContainerCluster as _, ContainerControl as _, ContainerNode as _, LedgerEntry as _,
    NodeLock as _, NodeProcess as _, NodeRun as _, PlacedNodes as _, RunEnd as _, SavedCopies as _,
    Signal as _, StartRequest as _, container_ports as _, exit_status as _, host_name as _,
    node_log as _, supervision as _,
};
use trellis::bootstrap::domain::{
    AppName as _, AttachSpec as _, Capability as _, CapabilitySet as _, ClusterContext as _,
    ClusterName as _, Credential as _, Endpoint as _, EndpointError as _, EndpointName as _,
    Evidence as _, ExternalNode as _, HostPort as _, InvariantMonitor as _, InventoryError as _,
    KindCounts as _, KindCountsError as _, KindName as _, Lapse as _, ManagedNode as _,
    MergeError as _, NameError as _, NetworkIdentity as _, NetworkMismatch as _, NoEndpoint as _,
    NoEvidence as _, NodeFacts as _, NodeHandle as _, NodeIdentity as _, NodeInventory as _,
    NodeKinds as _, NodeName as _, NodeSighting as _, NodeState as _, NotOwned as _,
    Operation as _, OptIns as _, Origin as _, OwnedNode as _, Ownership as _, PeerId as _,
    Permit as _, ReadinessPolicy as _, ReadinessTally as _, ReadinessVerdict as _, Refusal as _,
    RunId as _, ScenarioSources as _, ScenarioSpec as _, Secret as _, Sighting as _,
    SourcesError as _, UnknownIdentity as _, UnknownNode as _, start_waves as _,
};
use trellis::bootstrap::{
    AbandonedRun as _, Address as _, AdminRequest as _, AlarmPatternError as _, Application as _,
    ArtifactFile as _, AttachError as _, AttachProvider as _, BootstrapError as _,
    BootstrapRequest as _, Bootstrapped as _, ClusterFileError as _, ClusterFiles as _,
    ClusterRequest as _, Damage as _, Deployer as _, DescribedCluster as _, DiscoveredNode as _,
    Discovery as _, DiskChange as _, DynError as _, ExitReport as _, FaultSupport as _,
    FileMode as _, FilePattern as _, Fleet as _, ForeignListener as _, Incompatibility as _,
    InitOutcome as _, InitOutputs as _, InitRunner as _, InitStage as _, Instance as _,
    Interference as _, JoinRequest as _, KnownRuns as _, LedgerError as _, LogAlarms as _,
    LogTail as _, Missing as _, MissingNode as _, NetworkControl as _, NodeAction as _,
    NodeCommand as _, NodeControl as _, NodeOperations as _, NodePlan as _, NodePort as _,
    NodeProfile as _, NodeReadiness as _, PatchError as _, PeerPlan as _, Placement as _,
    PlannedOperation as _, PlannedRefusal as _, PortAccess as _, PortSpec as _, Probe as _,
    Progress as _, ProviderError as _, Provisioning as _, ReadinessBarrier as _, ReapError as _,
    ReapReport as _, Resource as _, RunLedger as _, SavedData as _, SelfDescription as _,
    SharedInventory as _, Shutdown as _, Silent as _, StopReport as _, StopSignal as _,
    Transport as _, UnknownField as _, UnknownSignal as _, ValidationError as _,
    apply_overrides as _, assign_kind as _, backend as _, bootstrap as _, bootstrap_with_data as _,
    change_membership as _, delegate_application as _, domain as _, in_one_line as _,
    inherited_open_files as _, is_disk_full as _, join as _, known_runs as _, log_file as _,
    merge_yaml as _, newer_runs as _, probe_within as _, raise_open_files as _,
};
use trellis::builder::{
    ChaosOptions as _, DataOptions as _, RestartOptions as _, ScenarioBuilderExt as _,
    TopologyOptions as _, TransactionOptions as _,
};
use trellis::chain::bitcoin::code::{
    INVALID_PARAMETER as _, MISC as _, NOT_FOUND as _, WALLET_NOT_FOUND as _, WARMING_UP as _,
};
use trellis::chain::bitcoin::{
    BitcoinRpc as _, BitcoinSource as _, BlockchainInfo as _, FINALITY_DEPTH as _, PeerInfo as _,
    RawTransaction as _, code as _,
};
use trellis::chain::http::{HttpAuth as _, HttpConfig as _, HttpConfigError as _};
use trellis::chain::logos::{LogosInfo as _, LogosSource as _};
use trellis::chain::sync::{
    LocalState as _, LocalStatus as _, NoTarget as _, PeerState as _, PeerStatus as _,
    SyncCheck as _, SyncProgress as _, SyncReport as _, SyncVerdict as _, Verdict as _,
};
use trellis::chain::{
    Block as _, BlockId as _, BlockPosition as _, BlockRef as _, ChainEvent as _,
    ChainIdentity as _, ChainObserver as _, ChainObserverConfig as _, ChainSource as _,
    ChainState as _, ChainView as _, Entry as _, FinalTransaction as _, Gap as _, GapReason as _,
    Graph as _, Head as _, IdError as _, Inclusion as _, LedgerConfig as _, LedgerViolation as _,
    Mode as _, NetworkIdentity as _, NodeView as _, Output as _, OutputId as _, Owner as _,
    Peers as _, Reorg as _, ReplacedFinal as _, ReportedWallets as _, SourceError as _,
    SourceErrorKind as _, StartAt as _, Submitted as _, Transaction as _, TxId as _, Wallet as _,
    WalletUnknown as _, bitcoin as _, http as _, logos as _, optional as _, sync as _,
};
use trellis::codegen::{
    Deferred as _, Expression as _, StepPattern as _, step_pattern as _, step_regex as _,
};
use trellis::command::Trellis as _;
use trellis::domain::{
    AppName as _, AttachSpec as _, Capability as _, CapabilitySet as _, ClusterContext as _,
    ClusterName as _, Credential as _, Endpoint as _, EndpointError as _, EndpointName as _,
    Evidence as _, ExternalNode as _, HostPort as _, InvariantMonitor as _, InventoryError as _,
    KindCounts as _, KindCountsError as _, KindName as _, Lapse as _, ManagedNode as _,
    MergeError as _, NameError as _, NetworkIdentity as _, NetworkMismatch as _, NoEndpoint as _,
    NoEvidence as _, NodeFacts as _, NodeHandle as _, NodeIdentity as _, NodeInventory as _,
    NodeKinds as _, NodeName as _, NodeSighting as _, NodeState as _, NotOwned as _,
    Operation as _, OptIns as _, Origin as _, OwnedNode as _, Ownership as _, PeerId as _,
    Permit as _, ReadinessPolicy as _, ReadinessTally as _, ReadinessVerdict as _, Refusal as _,
    RunId as _, ScenarioSources as _, ScenarioSpec as _, Secret as _, Sighting as _,
    SourcesError as _, UnknownIdentity as _, UnknownNode as _, start_waves as _,
};
use trellis::http::{
    BodyError as _, Connections as _, HttpError as _, PrivateTls as _, RateLimit as _,
    SendError as _, TlsError as _, body as _, builder as _, client as _, followed_redirect as _,
    unix_client as _, without_redirects as _,
};
use trellis::kv::consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};
use trellis::kv::{
    Anomaly as _, ClientKind as _, FileKv as _, Isolation as _, KvError as _, KvFeature as _,
    KvRefusal as _, KvSession as _, ListAction as _, MemberChange as _, MemberView as _,
    Offset as _, Read as _, ReplicaObservation as _, ReplicaObserver as _, ReplicaPredicate as _,
    ReplicaView as _, ReplicaWatch as _, ReplicatedKv as _, WaitFailure as _, WriteCounts as _,
    consistency as _,
};
use trellis::network::{
    Counters as _, Disk as _, HelperMode as _, HelperNetwork as _, HelperStream as _, Host as _,
    Impairment as _, InvalidFault as _, LinkCounters as _, LocalNetwork as _, Loss as _,
    Namespaces as _, NetworkControl as _, NetworkError as _, NetworkFault as _, NetworkState as _,
    Rate as _, Rule as _, batch_datagrams as _, connect_past_relay as _,
};
use trellis::observation::{
    Backlog as _, Cursor as _, CycleFailure as _, CyclePhase as _, DynError as _, FailureKind as _,
    ObservationConfig as _, ObservationHandle as _, ObservationRuntime as _,
    ObservationStatus as _, Observed as _, ObservedSource as _, Observer as _, PollFailure as _,
    Since as _, Snapshots as _, SourceFailure as _, SourceHealth as _, SourcePoll as _,
    SourcePollError as _, SourceProvider as _, StaticSources as _, StopReason as _,
    Subscription as _, WaitError as _, WaitReason as _, poll_sources as _,
};
use trellis::record::chain::ChainRecording as _;
use trellis::record::{
    Delta as _, Fact as _, Leaders as _, Recording as _, Subject as _, Watched as _, chain as _,
    millis as _,
};
use trellis::runtime::{
    CallFault as _, Cluster as _, ClusterPlan as _, DamagedFiles as _, DeclaredFault as _,
    Dependency as _, DiskFailure as _, Fault as _, FaultKind as _, FaultPeriod as _, FullDisk as _,
    Journal as _, JournalEntry as _, Kill as _, LogDigest as _, Member as _, NodeSources as _,
    OperationError as _, OperationHook as _, OwnedCluster as _, Pause as _, PowerLoss as _,
    Restart as _, Run as _, RunError as _, RunRequest as _, SharedInventory as _,
    SingleScenario as _, TaskFailure as _, Tasks as _, Timeline as _, TimelineView as _,
    panic_message as _,
};
use trellis::scenario::chain::{
    AccountRef as _, BlockStall as _, BuiltTransaction as _, ChainApp as _, ChainDeployment as _,
    ChainFeature as _, ChainOptions as _, ChainSession as _, ChainWallets as _, Defect as _,
    Faucet as _, FeeByInputs as _, FeeSponsor as _, FeeTerms as _, FileChain as _,
    NamedWallet as _, Payload as _, PaymentStall as _, PeersObserver as _, PeersView as _,
    SentTransaction as _, WalletRegistry as _, WalletResource as _, WalletView as _,
    Witnesses as _, all_answer as _, chain_fact as _, describe_chain as _, describe_peers as _,
    describe_reorg as _, funding_wallet as _, reorg_fact as _,
};
use trellis::scenario::kv::consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};
use trellis::scenario::kv::{
    Anomaly as _, ClientKind as _, FileKv as _, Isolation as _, KvError as _, KvFeature as _,
    KvRefusal as _, KvSession as _, ListAction as _, MemberChange as _, MemberView as _,
    Offset as _, Read as _, ReplicaObservation as _, ReplicaObserver as _, ReplicaPredicate as _,
    ReplicaView as _, ReplicaWatch as _, ReplicatedKv as _, WaitFailure as _, WriteCounts as _,
    consistency as _,
};
use trellis::scenario::{
    AllSubmitted as _, Always as _, CallFault as _, Clients as _, CommandFile as _,
    ConsistentLogs as _, Context as _, Convergence as _, DamagedFiles as _, DeclaredFault as _,
    DeployScenario as _, DiskFailure as _, Expectation as _, Failure as _, Fault as _,
    FaultKind as _, Faults as _, FinalTransactions as _, Finally as _, FullDisk as _,
    Impairment as _, Inscriptions as _, InvalidScenario as _, Isolated as _, Kills as _,
    Latencies as _, Latency as _, Linearizable as _, Liveness as _, Load as _, Loss as _,
    Monitoring as _, Needs as _, NetworkFault as _, NetworkFaults as _, NodeClient as _,
    NodeClients as _, NodeValues as _, NothingLost as _, Observable as _, Observations as _,
    Pauses as _, Plan as _, PowerLoss as _, PrometheusServer as _, Publishing as _, Query as _,
    RandomFaults as _, Rate as _, Reads as _, RecordedRound as _, Report as _, RequestSummary as _,
    Requests as _, Restarts as _, Runner as _, Scenario as _, ScenarioApp as _,
    ScenarioBuilder as _, ScenarioFailed as _, ScenarioFile as _, Schedule as _, Shape as _,
    Shows as _, StepError as _, StepResult as _, Topology as _, Transfers as _, Waiter as _,
    Workload as _, Writes as _, chain as _, keep_mining as _, kv as _,
};
use trellis::settings::{
    Cell as _, CellError as _, ClusterSettings as _, ColorChoice as _, CredentialError as _,
    CredentialSource as _, FileVersion as _, Limit as _, LimitError as _, LookupError as _,
    NewerFile as _, NodeSettings as _, RunSettings as _, Scalars as _, Settings as _,
    TomlError as _, Variables as _, deserialize_duration as _, endpoints as _, explain as _,
    ignore_empty_variables as _, parse_toml as _, parse_versioned_toml as _, process_variable as _,
    read_text as _, read_toml as _, render as _, resolve_cell as _, suggest as _,
};
use trellis::steps::check::{
    AppFacts as _, Problem as _, Selection as _, SelectionError as _, SuiteCheck as _,
    SuiteFacts as _, TagFilter as _, check as _,
};
use trellis::steps::kv::consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};
use trellis::steps::kv::{
    Anomaly as _, ClientKind as _, FileKv as _, Isolation as _, KvError as _, KvFeature as _,
    KvRefusal as _, KvSession as _, ListAction as _, MemberChange as _, MemberView as _,
    Offset as _, Read as _, ReplicaObservation as _, ReplicaObserver as _, ReplicaPredicate as _,
    ReplicaView as _, ReplicaWatch as _, ReplicatedKv as _, WaitFailure as _, WriteCounts as _,
    consistency as _,
};
use trellis::steps::legacy::{
    CfgsyncCommands as _, HarnessOptions as _, Outsiders as _, cfgsync_commands as _,
    trellis_command as _,
};
use trellis::steps::{
    CfgsyncCommands as _, Count as _, Draft as _, Effect as _, Ending as _, Evidence as _,
    Extension as _, ExternalRow as _, Harness as _, HarnessOptions as _, Needs as _, NodeRef as _,
    ParameterType as _, Passed as _, Port as _, Program as _, Reads as _, Recorded as _,
    RemoteRun as _, StepArguments as _, StepEffects as _, StepError as _, StepResult as _,
    Subject as _, SuiteApp as _, TrellisWorld as _, Verdict as _, Within as _, check as _,
    editor_glue as _, editor_glue_with as _, effects as _, foreign_names as _, kv as _,
    legacy as _, parameter as _, rows_of as _, start_nodes as _, topics as _,
};
use trellis::systems::bitcoin::{
    BitcoinApp as _, BitcoinError as _, BitcoinPort as _, Flavour as _, USER as _,
};
use trellis::systems::devchain::{DevchainApp as _, application as _};
use trellis::systems::logos::{
    LogosApp as _, LogosError as _, LogosPort as _, VARIABLE as _, load as _, rehearsal as _,
};
use trellis::systems::openraft::OpenRaftPort as _;
use trellis::systems::{
    Starter as _, applications as _, bitcoin as _, devchain as _, logos as _, openraft as _,
    serve_as_node as _,
};
use trellis::{
    Address as _, AppFile as _, AppName as _, AppRegistry as _, AppSource as _, Application as _,
    ArtifactFile as _, AttachProvider as _, Capability as _, CapabilitySet as _,
    CfgsyncCommands as _, ChainSource as _, Cluster as _, ComposeFiles as _, ComposeProvider as _,
    ComposeServices as _, Count as _, Deployer as _, DockerConfig as _, DockerDeployer as _,
    DynError as _, Evidence as _, Extension as _, Fact as _, FileApp as _, FileMode as _,
    FindError as _, Harness as _, KubernetesConfig as _, KubernetesDeployer as _,
    KubernetesProvider as _, LocalConfig as _, LocalDeployer as _, NetworkIdentity as _,
    NodeCommand as _, NodeControl as _, NodeHandle as _, NodeName as _, NodePlan as _,
    NodePort as _, NodeRef as _, NodeUrl as _, Observations as _, Parameter as _, PeerId as _,
    PeerPlan as _, Port as _, PortSpec as _, Probe as _, Program as _, RunSettings as _,
    ScenarioApp as _, ScenarioBuilderExt as _, SelfDescription as _, StaticProvider as _,
    StepError as _, StepResult as _, Subject as _, SuiteApp as _, TestcontainersService as _,
    Transport as _, TrellisWorld as _, UpClusters as _, Verdict as _, Within as _, World as _,
    applications as _, apps as _, async_trait as _, bootstrap as _, builder as _, chain as _,
    codegen as _, command as _, delegate_application as _, domain as _, effects as _, gherkin as _,
    given as _, harness as _, http as _, kv as _, network as _, observation as _, record as _,
    runtime as _, scenario as _, settings as _, step as _, steps as _, systems as _,
    testcontainers as _, then as _, when as _,
};

use trellis_apps::data::{
    fill_condition as _, fill_json as _, fill_text as _, placeholder as _, without_comments as _,
};
use trellis_apps::{
    Answer as _, AppFile as _, BindingKey as _, ChainBlock as _, ChainClient as _, ChainError as _,
    ChainTable as _, Claim as _, Comparison as _, Condition as _, Excuse as _, FileApp as _,
    Guard as _, Headers as _, KeyConnection as _, KeyError as _, LogMarks as _, LogSearch as _,
    NodeClient as _, Proof as _, Quantifier as _, Reading as _, RepeatedRequest as _,
    ReplicaField as _, ReplicaState as _, Request as _, RequestError as _, SILENCE_MAX as _,
    Unmet as _, Unread as _, ValueRef as _, ValuesObserver as _, ValuesView as _, Variables as _,
    WatchHost as _, Watcher as _, WrittenPhrase as _, count_lines as _, data as _, is_same as _,
    is_same_in_any_order as _, json_text as _, literal as _, nodes_variable as _, parse_json as _,
    shown as _,
};

use trellis_bootstrap::backend::exit_status::{crash as _, describe as _};
use trellis_bootstrap::backend::node_log::{
    CopiedLog as _, LogPart as _, Marker as _, mark as _, open as _, parts as _, remove as _,
    tail as _, without_escapes as _,
};
use trellis_bootstrap::backend::supervision::{
    Supervision as _, changed_calls as _, interfere as _, require as _, undo as _,
};
use trellis_bootstrap::backend::{
    ContainerCluster as _, ContainerControl as _, ContainerNode as _, LedgerEntry as _,
    NodeLock as _, NodeProcess as _, NodeRun as _, PlacedNodes as _, RunEnd as _, SavedCopies as _,
    Signal as _, StartRequest as _, container_ports as _, exit_status as _, host_name as _,
    node_log as _, supervision as _,
};
use trellis_bootstrap::domain::{
    AppName as _, AttachSpec as _, Capability as _, CapabilitySet as _, ClusterContext as _,
    ClusterName as _, Credential as _, Endpoint as _, EndpointError as _, EndpointName as _,
    Evidence as _, ExternalNode as _, HostPort as _, InvariantMonitor as _, InventoryError as _,
    KindCounts as _, KindCountsError as _, KindName as _, Lapse as _, ManagedNode as _,
    MergeError as _, NameError as _, NetworkIdentity as _, NetworkMismatch as _, NoEndpoint as _,
    NoEvidence as _, NodeFacts as _, NodeHandle as _, NodeIdentity as _, NodeInventory as _,
    NodeKinds as _, NodeName as _, NodeSighting as _, NodeState as _, NotOwned as _,
    Operation as _, OptIns as _, Origin as _, OwnedNode as _, Ownership as _, PeerId as _,
    Permit as _, ReadinessPolicy as _, ReadinessTally as _, ReadinessVerdict as _, Refusal as _,
    RunId as _, ScenarioSources as _, ScenarioSpec as _, Secret as _, Sighting as _,
    SourcesError as _, UnknownIdentity as _, UnknownNode as _, start_waves as _,
};
use trellis_bootstrap::{
    AbandonedRun as _, Address as _, AdminRequest as _, AlarmPatternError as _, Application as _,
    ArtifactFile as _, AttachError as _, AttachProvider as _, BootstrapError as _,
    BootstrapRequest as _, Bootstrapped as _, ClusterFileError as _, ClusterFiles as _,
    ClusterRequest as _, Damage as _, Deployer as _, DescribedCluster as _, DiscoveredNode as _,
    Discovery as _, DiskChange as _, DynError as _, ExitReport as _, FaultSupport as _,
    FileMode as _, FilePattern as _, Fleet as _, ForeignListener as _, Incompatibility as _,
    InitOutcome as _, InitOutputs as _, InitRunner as _, InitStage as _, Instance as _,
    Interference as _, JoinRequest as _, KnownRuns as _, LedgerError as _, LogAlarms as _,
    LogTail as _, Missing as _, MissingNode as _, NetworkControl as _, NodeAction as _,
    NodeCommand as _, NodeControl as _, NodeOperations as _, NodePlan as _, NodePort as _,
    NodeProfile as _, NodeReadiness as _, PatchError as _, PeerPlan as _, Placement as _,
    PlannedOperation as _, PlannedRefusal as _, PortAccess as _, PortSpec as _, Probe as _,
    Progress as _, ProviderError as _, Provisioning as _, ReadinessBarrier as _, ReapError as _,
    ReapReport as _, Resource as _, RunLedger as _, SavedData as _, SelfDescription as _,
    SharedInventory as _, Shutdown as _, Silent as _, StopReport as _, StopSignal as _,
    Transport as _, UnknownField as _, UnknownSignal as _, ValidationError as _,
    apply_overrides as _, assign_kind as _, backend as _, bootstrap as _, bootstrap_with_data as _,
    change_membership as _, delegate_application as _, domain as _, in_one_line as _,
    inherited_open_files as _, is_disk_full as _, join as _, known_runs as _, log_file as _,
    merge_yaml as _, newer_runs as _, probe_within as _, raise_open_files as _,
};

use trellis_chain::bitcoin::code::{
    INVALID_PARAMETER as _, MISC as _, NOT_FOUND as _, WALLET_NOT_FOUND as _, WARMING_UP as _,
};
use trellis_chain::bitcoin::{
    BitcoinRpc as _, BitcoinSource as _, BlockchainInfo as _, FINALITY_DEPTH as _, PeerInfo as _,
    RawTransaction as _, code as _,
};
use trellis_chain::http::{HttpAuth as _, HttpConfig as _, HttpConfigError as _};
use trellis_chain::logos::{LogosInfo as _, LogosSource as _};
use trellis_chain::sync::{
    LocalState as _, LocalStatus as _, NoTarget as _, PeerState as _, PeerStatus as _,
    SyncCheck as _, SyncProgress as _, SyncReport as _, SyncVerdict as _, Verdict as _,
};
use trellis_chain::{
    Block as _, BlockId as _, BlockPosition as _, BlockRef as _, ChainEvent as _,
    ChainIdentity as _, ChainObserver as _, ChainObserverConfig as _, ChainSource as _,
    ChainState as _, ChainView as _, Entry as _, FinalTransaction as _, Gap as _, GapReason as _,
    Graph as _, Head as _, IdError as _, Inclusion as _, LedgerConfig as _, LedgerViolation as _,
    Mode as _, NetworkIdentity as _, NodeView as _, Output as _, OutputId as _, Owner as _,
    Peers as _, Reorg as _, ReplacedFinal as _, ReportedWallets as _, SourceError as _,
    SourceErrorKind as _, StartAt as _, Submitted as _, Transaction as _, TxId as _, Wallet as _,
    WalletUnknown as _, bitcoin as _, http as _, logos as _, optional as _, sync as _,
};

use trellis_consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};

use trellis_docker::{
    ComposeFiles as _, ComposeProvider as _, ComposeServices as _, ContainerProgram as _,
    DockerConfig as _, DockerDeployer as _, Images as _, TestcontainersService as _,
    testcontainers as _,
};

use trellis_domain::{
    AppName as _, AttachSpec as _, Capability as _, CapabilitySet as _, ClusterContext as _,
    ClusterName as _, Credential as _, Endpoint as _, EndpointError as _, EndpointName as _,
    Evidence as _, ExternalNode as _, HostPort as _, InvariantMonitor as _, InventoryError as _,
    KindCounts as _, KindCountsError as _, KindName as _, Lapse as _, ManagedNode as _,
    MergeError as _, NameError as _, NetworkIdentity as _, NetworkMismatch as _, NoEndpoint as _,
    NoEvidence as _, NodeFacts as _, NodeHandle as _, NodeIdentity as _, NodeInventory as _,
    NodeKinds as _, NodeName as _, NodeSighting as _, NodeState as _, NotOwned as _,
    Operation as _, OptIns as _, Origin as _, OwnedNode as _, Ownership as _, PeerId as _,
    Permit as _, ReadinessPolicy as _, ReadinessTally as _, ReadinessVerdict as _, Refusal as _,
    RunId as _, ScenarioSources as _, ScenarioSpec as _, Secret as _, Sighting as _,
    SourcesError as _, UnknownIdentity as _, UnknownNode as _, start_waves as _,
};

use trellis_gherkin::{
    Background as _, Cell as _, Comment as _, DocString as _, Document as _, Example as _,
    Examples as _, Feature as _, Location as _, ParseError as _, ParseErrorKind as _,
    ParseErrors as _, Pickle as _, PickleDocString as _, PickleStep as _, Rule as _, Scenario as _,
    Step as _, StepType as _, TableRow as _, Tag as _, TokenKind as _, parse as _,
};

use trellis_kubernetes::{
    HarnessJob as _, KubernetesConfig as _, KubernetesDeployer as _, KubernetesProvider as _,
};

use trellis_local::{LocalConfig as _, LocalDeployer as _};

use trellis_manual::{
    Action as _, ActionReport as _, ClientError as _, ClusterClient as _, ClusterStatus as _,
    KnownClusters as _, NetworkAction as _, NodeStatus as _, Phase as _, Released as _,
    SpecError as _, UpClusters as _, UpError as _, UpOptions as _, UpRequest as _, UpSpec as _,
    check_cluster_version as _, known_clusters as _, remove_leftovers as _, up as _, up_with as _,
};

use trellis_network::{
    Counters as _, Disk as _, HelperMode as _, HelperNetwork as _, HelperStream as _, Host as _,
    Impairment as _, InvalidFault as _, LinkCounters as _, LocalNetwork as _, Loss as _,
    Namespaces as _, NetworkControl as _, NetworkError as _, NetworkFault as _, NetworkState as _,
    Rate as _, Rule as _, batch_datagrams as _, connect_past_relay as _,
};

use trellis_observation::{
    Backlog as _, Cursor as _, CycleFailure as _, CyclePhase as _, DynError as _, FailureKind as _,
    ObservationConfig as _, ObservationHandle as _, ObservationRuntime as _,
    ObservationStatus as _, Observed as _, ObservedSource as _, Observer as _, PollFailure as _,
    Since as _, Snapshots as _, SourceFailure as _, SourceHealth as _, SourcePoll as _,
    SourcePollError as _, SourceProvider as _, StaticSources as _, StopReason as _,
    Subscription as _, WaitError as _, WaitReason as _, poll_sources as _,
};

use trellis_publish::{
    OpenError as _, PublishError as _, Publisher as _, STREAM as _, StoreError as _, export as _,
    publish as _,
};

use trellis_report::{
    Attempt as _, AttemptHistory as _, ChainFact as _, ClusterEvent as _, EVENTS_VERSION as _,
    EarlierRuns as _, Event as _, EventLog as _, EventLogError as _, EventReadError as _,
    EventReader as _, Exchange as _, Fact as _, FailedStep as _, FailureReport as _,
    FinishedStep as _, History as _, Hook as _, LeaderFact as _, LinkRecord as _, LogExcerpt as _,
    LogLine as _, NodeFact as _, OperationRecord as _, PageError as _, Reason as _,
    RecordedEvent as _, ReorgFact as _, ReportError as _, Reports as _, RunFolder as _,
    RunFolderError as _, SelectedFeature as _, SelectedScenario as _, Span as _, Status as _,
    StepDefinition as _, StepMatch as _, Totals as _, fit_tables as _, inventory_table as _,
    write_messages as _, write_page as _,
};

use trellis_runtime::{
    CallFault as _, Cluster as _, ClusterPlan as _, DamagedFiles as _, DeclaredFault as _,
    Dependency as _, DiskFailure as _, Fault as _, FaultKind as _, FaultPeriod as _, FullDisk as _,
    Journal as _, JournalEntry as _, Kill as _, LogDigest as _, Member as _, NodeSources as _,
    OperationError as _, OperationHook as _, OwnedCluster as _, Pause as _, PowerLoss as _,
    Restart as _, Run as _, RunError as _, RunRequest as _, SharedInventory as _,
    SingleScenario as _, TaskFailure as _, Tasks as _, Timeline as _, TimelineView as _,
    panic_message as _,
};

use trellis_scenario::chain::{
    AccountRef as _, BlockStall as _, BuiltTransaction as _, ChainApp as _, ChainDeployment as _,
    ChainFeature as _, ChainOptions as _, ChainSession as _, ChainWallets as _, Defect as _,
    Faucet as _, FeeByInputs as _, FeeSponsor as _, FeeTerms as _, FileChain as _,
    NamedWallet as _, Payload as _, PaymentStall as _, PeersObserver as _, PeersView as _,
    SentTransaction as _, WalletRegistry as _, WalletResource as _, WalletView as _,
    Witnesses as _, all_answer as _, chain_fact as _, describe_chain as _, describe_peers as _,
    describe_reorg as _, funding_wallet as _, reorg_fact as _,
};
use trellis_scenario::kv::consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};
use trellis_scenario::kv::{
    Anomaly as _, ClientKind as _, FileKv as _, Isolation as _, KvError as _, KvFeature as _,
    KvRefusal as _, KvSession as _, ListAction as _, MemberChange as _, MemberView as _,
    Offset as _, Read as _, ReplicaObservation as _, ReplicaObserver as _, ReplicaPredicate as _,
    ReplicaView as _, ReplicaWatch as _, ReplicatedKv as _, WaitFailure as _, WriteCounts as _,
    consistency as _,
};
use trellis_scenario::{
    AllSubmitted as _, Always as _, CallFault as _, Clients as _, CommandFile as _,
    ConsistentLogs as _, Context as _, Convergence as _, DamagedFiles as _, DeclaredFault as _,
    DeployScenario as _, DiskFailure as _, Expectation as _, Failure as _, Fault as _,
    FaultKind as _, Faults as _, FinalTransactions as _, Finally as _, FullDisk as _,
    Impairment as _, Inscriptions as _, InvalidScenario as _, Isolated as _, Kills as _,
    Latencies as _, Latency as _, Linearizable as _, Liveness as _, Load as _, Loss as _,
    Monitoring as _, Needs as _, NetworkFault as _, NetworkFaults as _, NodeClient as _,
    NodeClients as _, NodeValues as _, NothingLost as _, Observable as _, Observations as _,
    Pauses as _, Plan as _, PowerLoss as _, PrometheusServer as _, Publishing as _, Query as _,
    RandomFaults as _, Rate as _, Reads as _, RecordedRound as _, Report as _, RequestSummary as _,
    Requests as _, Restarts as _, Runner as _, Scenario as _, ScenarioApp as _,
    ScenarioBuilder as _, ScenarioFailed as _, ScenarioFile as _, Schedule as _, Shape as _,
    Shows as _, StepError as _, StepResult as _, Topology as _, Transfers as _, Waiter as _,
    Workload as _, Writes as _, chain as _, keep_mining as _, kv as _,
};

use trellis_sessions::chain::{
    AccountRef as _, BlockStall as _, BuiltTransaction as _, ChainApp as _, ChainDeployment as _,
    ChainFeature as _, ChainOptions as _, ChainSession as _, ChainWallets as _, Defect as _,
    Faucet as _, FeeByInputs as _, FeeSponsor as _, FeeTerms as _, FileChain as _,
    NamedWallet as _, Payload as _, PaymentStall as _, PeersObserver as _, PeersView as _,
    SentTransaction as _, WalletRegistry as _, WalletResource as _, WalletView as _,
    Witnesses as _, all_answer as _, chain_fact as _, describe_chain as _, describe_peers as _,
    describe_reorg as _, funding_wallet as _, reorg_fact as _,
};
use trellis_sessions::kv::consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};
use trellis_sessions::kv::{
    Anomaly as _, ClientKind as _, FileKv as _, Isolation as _, KvError as _, KvFeature as _,
    KvRefusal as _, KvSession as _, ListAction as _, MemberChange as _, MemberView as _,
    Offset as _, Read as _, ReplicaObservation as _, ReplicaObserver as _, ReplicaPredicate as _,
    ReplicaView as _, ReplicaWatch as _, ReplicatedKv as _, WaitFailure as _, WriteCounts as _,
    consistency as _,
};
use trellis_sessions::{
    AppRegistry as _, AppSource as _, FindError as _, Needs as _, Probes as _, Program as _,
    ScenarioApp as _, StepError as _, StepResult as _, Waiter as _, chain as _, kv as _,
};

use trellis_settings::{
    Cell as _, CellError as _, ClusterSettings as _, ColorChoice as _, CredentialError as _,
    CredentialSource as _, FileVersion as _, Limit as _, LimitError as _, LookupError as _,
    NewerFile as _, NodeSettings as _, RunSettings as _, Scalars as _, Settings as _,
    TomlError as _, Variables as _, deserialize_duration as _, endpoints as _, explain as _,
    ignore_empty_variables as _, parse_toml as _, parse_versioned_toml as _, process_variable as _,
    read_text as _, read_toml as _, render as _, resolve_cell as _, suggest as _,
};

use trellis_static::{StaticProvider as _, StaticProviderWith as _};

use trellis_steps::check::{
    AppFacts as _, Problem as _, Selection as _, SelectionError as _, SuiteCheck as _,
    SuiteFacts as _, TagFilter as _, check as _,
};
use trellis_steps::kv::consistency::{
    Action as _, Anomaly as _, ClientKind as _, Counts as _, FORMAT_VERSION as _, FaultSpan as _,
    FormatError as _, Gap as _, History as _, Isolation as _, IsolationReport as _,
    ListAction as _, OPERATIONS_MAX as _, Offset as _, Operation as _, Outcome as _, Ticket as _,
    Violation as _,
};
use trellis_steps::kv::{
    Anomaly as _, ClientKind as _, FileKv as _, Isolation as _, KvError as _, KvFeature as _,
    KvRefusal as _, KvSession as _, ListAction as _, MemberChange as _, MemberView as _,
    Offset as _, Read as _, ReplicaObservation as _, ReplicaObserver as _, ReplicaPredicate as _,
    ReplicaView as _, ReplicaWatch as _, ReplicatedKv as _, WaitFailure as _, WriteCounts as _,
    consistency as _,
};
use trellis_steps::legacy::{
    CfgsyncCommands as _, HarnessOptions as _, Outsiders as _, cfgsync_commands as _,
    trellis_command as _,
};
use trellis_steps::{
    CfgsyncCommands as _, Count as _, Draft as _, Effect as _, Ending as _, Evidence as _,
    Extension as _, ExternalRow as _, Harness as _, HarnessOptions as _, Needs as _, NodeRef as _,
    ParameterType as _, Passed as _, Port as _, Program as _, Reads as _, Recorded as _,
    RemoteRun as _, StepArguments as _, StepEffects as _, StepError as _, StepResult as _,
    Subject as _, SuiteApp as _, TrellisWorld as _, Verdict as _, Within as _, check as _,
    editor_glue as _, editor_glue_with as _, effects as _, foreign_names as _, kv as _,
    legacy as _, parameter as _, rows_of as _, start_nodes as _, topics as _,
};

use trellis_supervisor::{
    ClockReport as _, ContainerRole as _, Scope as _, Supervisor as _, SupervisorError as _,
    Syncs as _, Undone as _, UndoneFile as _, check as _,
};

use trellis_systems::bitcoin::{
    BitcoinApp as _, BitcoinError as _, BitcoinPort as _, Flavour as _, USER as _,
};
use trellis_systems::devchain::{DevchainApp as _, application as _};
use trellis_systems::logos::{
    LogosApp as _, LogosError as _, LogosPort as _, VARIABLE as _, load as _, rehearsal as _,
};
use trellis_systems::openraft::OpenRaftPort as _;
use trellis_systems::{
    Starter as _, applications as _, bitcoin as _, devchain as _, logos as _, openraft as _,
    serve_as_node as _,
};
