//! Names the hidden methods, associated items, variants and fields of 0.1.1, and all those of hidden types.
//!
//! They cannot be imported, and cargo-semver-checks ignores them.

#![allow(dead_code, clippy::all, reason = "only the names matter")]

use trellis_observation::{Observer, SourceProvider};

fn cfgsync_core_internal_failure() {
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::Body(_))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::Foreign(_, _))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::NotReady(_))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::Refused(_, _))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::Schema(_))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::TimedOut(_, _))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::UnknownNode(_))
    };
    let _ = |it: &cfgsync_core::internal::Failure| {
        matches!(it, cfgsync_core::internal::Failure::Unreachable(_))
    };
}

fn cfgsync_core_internal_transport() {
    let _ = cfgsync_core::internal::Transport::new;
    let _ = cfgsync_core::internal::Transport::register;
    let _ = cfgsync_core::internal::Transport::server;
    let _ = |a, b, c| _ = cfgsync_core::internal::Transport::wait::<()>(a, b, c, |_| ());
    let _ = cfgsync_core::internal::Transport::with_token;
}

fn cucumber_codegen_deferred() {
    let _ = cucumber::codegen::Deferred::compile;
    let _ = cucumber::codegen::Deferred::expression;
}

fn cucumber_codegen_step_pattern() {
    let _ = |it: &cucumber::codegen::StepPattern| _ = &it.compiled;
    let _ = |it: &cucumber::codegen::StepPattern| _ = &it.deferred;
}

fn node_http_connections() {
    let _ = node_http::Connections::address_of;
    let _ = node_http::Connections::send;
}

fn node_http_http_error() {
    let _ = node_http::HttpError::is_idle_reset;
}

fn node_http_rate_limit() {
    let _ = node_http::RateLimit::turn;
}

fn node_http_send_error() {
    let _ = |it: &node_http::SendError| matches!(it, node_http::SendError::Body(_));
    let _ = |it: &node_http::SendError| matches!(it, node_http::SendError::Http(_));
}

fn openraft_kv_raft_event() {
    let _ = |it: &openraft_kv::RaftEvent| {
        matches!(
            it,
            openraft_kv::RaftEvent::LeaderChanged {
                term: _,
                from: _,
                to: _,
                ..
            }
        )
    };
    let _ = |it: &openraft_kv::RaftEvent| {
        matches!(
            it,
            openraft_kv::RaftEvent::LeaderLost {
                term: _,
                leader: _,
                ..
            }
        )
    };
    let _ = |it: &openraft_kv::RaftEvent| {
        matches!(
            it,
            openraft_kv::RaftEvent::MembershipChanged {
                voters: _,
                learners: _,
                ..
            }
        )
    };
    let _ = |it: &openraft_kv::RaftEvent| {
        matches!(
            it,
            openraft_kv::RaftEvent::NodeDown {
                node: _,
                reason: _,
                ..
            }
        )
    };
    let _ =
        |it: &openraft_kv::RaftEvent| matches!(it, openraft_kv::RaftEvent::NodeUp { node: _, .. });
}

fn projection_query_consistency() {
    let _ = |it: &projection::query::Consistency| _ = &it.min_seq;
    let _ = |it: &projection::query::Consistency| _ = &it.within;
}

fn projection_query_cursor_key() {
    let _ = projection::query::CursorKey::of;
    let _ = projection::query::CursorKey::of_secret;
    let _ = projection::query::CursorKey::random;
}

fn projection_query_got() {
    let _ = |it: &projection::query::Got| _ = &it.checkpoint;
    let _ = |it: &projection::query::Got| _ = &it.row;
}

fn projection_query_query_engine() {
    let _ = projection::query::QueryEngine::get;
    let _ = projection::query::QueryEngine::new;
    let _ = projection::query::QueryEngine::query;
    let _ = projection::query::QueryEngine::query_now;
    let _ = projection::query::QueryEngine::watching;
}

fn rough_proxy_outage() {
    let _ = |it: &rough_proxy::Outage| _ = &it.every;
    let _ = |it: &rough_proxy::Outage| _ = &it.lasts;
}

fn rough_proxy_rough_proxy() {
    let _ = rough_proxy::RoughProxy::requests;
    let _ = |a| _ = rough_proxy::RoughProxy::start([""], a);
    let _ = rough_proxy::RoughProxy::url;
}

fn rough_proxy_roughness() {
    let _ = |it: &rough_proxy::Roughness| _ = &it.delay;
    let _ = |it: &rough_proxy::Roughness| _ = &it.disabled;
    let _ = |it: &rough_proxy::Roughness| _ = &it.forbidden;
    let _ = |it: &rough_proxy::Roughness| _ = &it.has_no_final_block;
    let _ = |it: &rough_proxy::Roughness| _ = &it.keeps_blocks;
    let _ = |it: &rough_proxy::Roughness| _ = &it.needs_user_agent;
    let _ = |it: &rough_proxy::Roughness| _ = &it.outage;
    let _ = |it: &rough_proxy::Roughness| _ = &it.requests_per_second;
    let _ = |it: &rough_proxy::Roughness| _ = &it.retry_after;
}

fn test_support_bitcoin_outsiders_bitcoin_outsiders() {
    let _ = test_support::bitcoin_outsiders::BitcoinOutsiders::new;
}

fn test_support_chain_outsiders_chain_outsiders() {
    let _ = || _ = test_support::chain_outsiders::ChainOutsiders::new("");
}

fn test_support_outsiders_raft_outsiders() {
    let _ = |a| _ = test_support::outsiders::RaftOutsiders::new("", a);
}

fn test_support_squatter_squatted() {
    let _ = test_support::squatter::Squatted::new;
}

fn trellis_apps_answer() {
    let _ = trellis_apps::Answer::is_rpc_error;
}

fn trellis_apps_app_file() {
    let _ = trellis_apps::AppFile::check_node_name;
    let _ = trellis_apps::AppFile::check_upgrade;
    let _ = trellis_apps::AppFile::faults;
    let _ = trellis_apps::AppFile::folder;
    let _ = trellis_apps::AppFile::has_delete;
    let _ = trellis_apps::AppFile::has_membership;
    let _ = trellis_apps::AppFile::is_lasting_fault;
    let _ = trellis_apps::AppFile::phrases;
    let _ = trellis_apps::AppFile::serves;
    let _ = trellis_apps::AppFile::watch_every;
}

fn trellis_apps_chain_client() {
    let _ = trellis_apps::ChainClient::answering_within;
    let _ = trellis_apps::ChainClient::chain_id;
    let _ = trellis_apps::ChainClient::mine_with_answer;
}

fn trellis_apps_node_client() {
    let _ = trellis_apps::NodeClient::check_console;
    let _ = trellis_apps::NodeClient::client_table;
    let _ = trellis_apps::NodeClient::connect;
    let _ = trellis_apps::NodeClient::connect_console;
    let _ = trellis_apps::NodeClient::delete_key;
    let _ = trellis_apps::NodeClient::poll_messages;
    let _ = trellis_apps::NodeClient::probe_keys;
    let _ = trellis_apps::NodeClient::send_keeping_headers;
    let _ = trellis_apps::NodeClient::send_message;
    let _ = trellis_apps::NodeClient::transact;
}

fn trellis_apps_repeated_request() {
    let _ = trellis_apps::RepeatedRequest::client;
    let _ = trellis_apps::RepeatedRequest::new;
    let _ = trellis_apps::RepeatedRequest::send;
}

fn trellis_apps_request() {
    let _ = trellis_apps::Request::has_time_limit;
}

fn trellis_apps_request_error() {
    let _ = trellis_apps::RequestError::is_local;
    let _ = |it: &trellis_apps::RequestError| matches!(it, trellis_apps::RequestError::Driver(_));
    let _ =
        |it: &trellis_apps::RequestError| matches!(it, trellis_apps::RequestError::FilterBusy(_));
}

fn trellis_apps_unread() {
    let _ = trellis_apps::Unread::read;
}

fn trellis_apps_watch_host<T: trellis_apps::WatchHost>() {
    let _ = T::excuses;
    let _ = T::spawn;
}

fn trellis_apps_watcher() {
    let _ = trellis_apps::Watcher::hosted;
}

fn trellis_apps_written_phrase() {
    let _ = |it: &trellis_apps::WrittenPhrase| _ = &it.expression;
    let _ = |it: &trellis_apps::WrittenPhrase| _ = &it.file;
    let _ = |it: &trellis_apps::WrittenPhrase| _ = &it.line;
    let _ = |it: &trellis_apps::WrittenPhrase| _ = &it.steps;
    let _ = |it: &trellis_apps::WrittenPhrase| _ = &it.text;
}

fn trellis_bootstrap_admin_request() {
    let _ =
        |it: &trellis_bootstrap::AdminRequest| matches!(it, trellis_bootstrap::AdminRequest::Add);
    let _ = |it: &trellis_bootstrap::AdminRequest| {
        matches!(it, trellis_bootstrap::AdminRequest::Announce)
    };
    let _ = |it: &trellis_bootstrap::AdminRequest| {
        matches!(it, trellis_bootstrap::AdminRequest::Heal(_))
    };
    let _ = |it: &trellis_bootstrap::AdminRequest| {
        matches!(it, trellis_bootstrap::AdminRequest::Inject(_))
    };
    let _ = |it: &trellis_bootstrap::AdminRequest| {
        matches!(it, trellis_bootstrap::AdminRequest::Remove)
    };
}

fn trellis_bootstrap_backend_container_node<T: trellis_bootstrap::backend::ContainerNode>() {
    let _ = T::set_preparing;
    let _ = T::supervisor;
}

fn trellis_bootstrap_backend_node_process<T: trellis_bootstrap::backend::NodeProcess>() {
    let _ = T::own_stop_grace;
}

fn trellis_bootstrap_backend_supervision_supervision() {
    let _ = trellis_bootstrap::backend::supervision::Supervision::of;
    let _ = trellis_bootstrap::backend::supervision::Supervision::scope;
}

fn trellis_bootstrap_fault_support() {
    let _ = trellis_bootstrap::FaultSupport::check_network_only;
    let _ = trellis_bootstrap::FaultSupport::set_outside_peers;
}

fn trellis_bootstrap_fleet() {
    let _ = trellis_bootstrap::Fleet::prepare_restart;
    let _ = trellis_bootstrap::Fleet::relaunch;
    let _ = trellis_bootstrap::Fleet::set_removed;
    let _ = trellis_bootstrap::Fleet::set_up;
    let _ = trellis_bootstrap::Fleet::set_wiped;
}

fn trellis_bootstrap_node_control<T: trellis_bootstrap::NodeControl>() {
    let _ = T::is_ending;
    let _ = T::stray_listeners;
}

fn trellis_bootstrap_node_operations<T: trellis_bootstrap::NodeOperations>() {
    let _ = T::own_stop_grace;
}

fn trellis_bootstrap_provisioning<T: trellis_bootstrap::Provisioning>() {
    let _ = T::administer;
    let _ = T::declares;
    let _ = T::set_first_start;
}

fn trellis_chain_block_position() {
    let _ = trellis_chain::BlockPosition::new;
    let _ = |it: &trellis_chain::BlockPosition| _ = &it.height;
    let _ = |it: &trellis_chain::BlockPosition| _ = &it.id;
    let _ = |it: &trellis_chain::BlockPosition| _ = &it.parent;
    let _ = |it: &trellis_chain::BlockPosition| _ = &it.slot;
}

fn trellis_chain_chain_observer_config() {
    let _ = trellis_chain::ChainObserverConfig::with_young_chains_whole;
}

fn trellis_chain_chain_source<T: trellis_chain::ChainSource>() {
    let _ = T::has_block;
    let _ = T::id_at_height;
    let _ = T::network_identity;
    let _ = T::tip_position;
}

fn trellis_chain_chain_view() {
    let _ = trellis_chain::ChainView::fetch_failure;
    let _ = trellis_chain::ChainView::final_transactions;
    let _ = trellis_chain::ChainView::final_transactions_height;
    let _ = trellis_chain::ChainView::ledger_violations;
    let _ = trellis_chain::ChainView::missing_finals;
    let _ = trellis_chain::ChainView::was_final;
}

fn trellis_chain_final_transaction() {
    let _ = |it: &trellis_chain::FinalTransaction| _ = &it.block;
    let _ = |it: &trellis_chain::FinalTransaction| _ = &it.id;
    let _ = |it: &trellis_chain::FinalTransaction| _ = &it.nodes;
}

fn trellis_chain_ledger_violation() {
    let _ = |it: &trellis_chain::LedgerViolation| _ = &it.block;
}

fn trellis_chain_network_identity() {
    let _ = |it: &trellis_chain::NetworkIdentity| _ = &it.chain_id;
    let _ = |it: &trellis_chain::NetworkIdentity| _ = &it.genesis;
    let _ = |it: &trellis_chain::NetworkIdentity| _ = &it.genesis_time_unix_ms;
    let _ = |it: &trellis_chain::NetworkIdentity| _ = &it.peer_id;
}

fn trellis_chain_reported_wallets() {
    let _ = trellis_chain::ReportedWallets::add_keeper;
}

fn trellis_chain_sync_sync_check() {
    let _ = |a| _ = trellis_chain::sync::SyncCheck::run_explained(a, |_| ());
}

fn trellis_consistency_history() {
    let _ = trellis_consistency::History::changed_keys;
    let _ = trellis_consistency::History::has_key;
    let _ = trellis_consistency::History::masked_lines;
}

fn trellis_domain_invariant_monitor() {
    let _ = trellis_domain::InvariantMonitor::advance;
    let _ = trellis_domain::InvariantMonitor::covered_at;
    let _ = trellis_domain::InvariantMonitor::new;
    let _ = trellis_domain::InvariantMonitor::was_true;
}

fn trellis_domain_lapse() {
    let _ = |it: &trellis_domain::Lapse| matches!(it, trellis_domain::Lapse::Breach);
    let _ = |it: &trellis_domain::Lapse| {
        matches!(
            it,
            trellis_domain::Lapse::Gap {
                length: _,
                limit: _,
                missing: _,
                ..
            }
        )
    };
}

fn trellis_domain_sighting() {
    let _ = trellis_domain::Sighting::silence_of;
    let _ = |it: &trellis_domain::Sighting| matches!(it, trellis_domain::Sighting::Excused);
    let _ = |it: &trellis_domain::Sighting| matches!(it, trellis_domain::Sighting::False);
    let _ = |it: &trellis_domain::Sighting| matches!(it, trellis_domain::Sighting::True);
    let _ = |it: &trellis_domain::Sighting| matches!(it, trellis_domain::Sighting::Unknown(_));
}

fn trellis_manual_up_spec() {
    let _ = trellis_manual::UpSpec::initial_peers;
}

fn trellis_network_counters() {
    let _ = trellis_network::Counters::without_receivers;
}

fn trellis_network_disk() {
    let _ = trellis_network::Disk::refuses_direct_io;
}

fn trellis_observation_observation_handle<O: Observer>() {
    let _ = trellis_observation::ObservationHandle::<O>::first_panic;
}

fn trellis_observation_since() {
    let _ = |it: &trellis_observation::Since| matches!(it, trellis_observation::Since::Cycle(_));
    let _ = |it: &trellis_observation::Since| matches!(it, trellis_observation::Since::Instant(_));
    let _ = |it: &trellis_observation::Since| matches!(it, trellis_observation::Since::Version(_));
}

fn trellis_observation_source_failure() {
    let _ = |it: &trellis_observation::SourceFailure| _ = &it.after;
    let _ = |it: &trellis_observation::SourceFailure| _ = &it.at;
    let _ = |it: &trellis_observation::SourceFailure| _ = &it.message;
}

fn trellis_observation_source_health() {
    let _ = trellis_observation::SourceHealth::is_failing;
    let _ = |it: &trellis_observation::SourceHealth| _ = &it.consecutive_failures;
    let _ = |it: &trellis_observation::SourceHealth| _ = &it.last_error;
    let _ = |it: &trellis_observation::SourceHealth| _ = &it.last_ok;
    let _ = |it: &trellis_observation::SourceHealth| _ = &it.latency;
    let _ = |it: &trellis_observation::SourceHealth| _ = &it.name;
}

fn trellis_record_delta() {
    let _ = |it: &trellis::record::Delta<()>| _ = &it.at;
    let _ = |it: &trellis::record::Delta<()>| _ = &it.cycle;
    let _ = |it: &trellis::record::Delta<()>| _ = &it.events;
}

fn trellis_record_fact() {
    let _ = |a, b, c| _ = trellis::record::Fact::new(a, "", "", b, c);
    let _ = trellis::record::Fact::payload;
    let _ = |it: &trellis::record::Fact| _ = &it.at;
    let _ = |it: &trellis::record::Fact| _ = &it.details;
    let _ = |it: &trellis::record::Fact| _ = &it.event;
    let _ = |it: &trellis::record::Fact| _ = &it.id;
    let _ = |it: &trellis::record::Fact| _ = &it.subject;
}

fn trellis_record_leaders() {
    let _ = trellis::record::Leaders::leads;
    let _ = trellis::record::Leaders::nobody;
}

fn trellis_record_recording<T: trellis::record::Recording>() {
    let _ = T::READS_SNAPSHOTS;
    let _ = T::after_gap;
    let _ = T::record;
    let _: Option<T::Observer>;
}

fn trellis_record_subject() {
    let _ = trellis::record::Subject::as_str;
    let _ = |it: &trellis::record::Subject| matches!(it, trellis::record::Subject::ChainNode);
    let _ = |it: &trellis::record::Subject| matches!(it, trellis::record::Subject::Leader);
    let _ = |it: &trellis::record::Subject| matches!(it, trellis::record::Subject::Node);
    let _ = |it: &trellis::record::Subject| matches!(it, trellis::record::Subject::Record);
    let _ = |it: &trellis::record::Subject| matches!(it, trellis::record::Subject::Reorg);
}

fn trellis_record_watched<R, S>()
where
    R: trellis::record::Recording,
    S: SourceProvider<<R::Observer as Observer>::Source>,
{
    let _ = trellis::record::Watched::name;
    let _ = |a: R, b, c: S, d| _ = trellis::record::Watched::new("", a, b, c, d);
    let _ = |a: R, b, c, d| _ = trellis::record::Watched::nodes(a, b, c, |_| None, d, "");
}

fn trellis_runtime_cluster() {
    let _ = |a, b| {
        _ = trellis_runtime::Cluster::add_member(a, b, async {
            Ok::<(), trellis_runtime::OperationError>(())
        })
    };
    let _ = trellis_runtime::Cluster::declares;
    let _ = trellis_runtime::Cluster::excuses;
    let _ = trellis_runtime::Cluster::is_ending;
    let _ = trellis_runtime::Cluster::is_removed;
    let _ = trellis_runtime::Cluster::may_refuse;
    let _ = |a, b| {
        _ = trellis_runtime::Cluster::remove_member(a, b, async {
            Ok::<(), trellis_runtime::OperationError>(())
        })
    };
    let _ = trellis_runtime::Cluster::request_change;
    let _ = trellis_runtime::Cluster::timeline;
}

fn trellis_runtime_fault_kind() {
    let _ = trellis_runtime::FaultKind::is_of_links;
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Cut);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Declared);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Downtime);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::FailingDisk);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::FullDisk);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Impairment);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Join);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Pause);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::Removal);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::SlowDisk);
    let _ = |it: &trellis_runtime::FaultKind| matches!(it, trellis_runtime::FaultKind::WrongClock);
}

fn trellis_runtime_fault_period() {
    let _ = trellis_runtime::FaultPeriod::affects;
    let _ = trellis_runtime::FaultPeriod::changed_us;
    let _ = |it: &trellis_runtime::FaultPeriod| _ = &it.begin_us;
    let _ = |it: &trellis_runtime::FaultPeriod| _ = &it.end_us;
    let _ = |it: &trellis_runtime::FaultPeriod| _ = &it.is_of_dependency;
    let _ = |it: &trellis_runtime::FaultPeriod| _ = &it.kind;
    let _ = |it: &trellis_runtime::FaultPeriod| _ = &it.nodes;
}

fn trellis_runtime_member() {
    let _ = |it: &trellis_runtime::Member| _ = &it.is_dependency;
    let _ = |it: &trellis_runtime::Member| _ = &it.joined_us;
    let _ = |it: &trellis_runtime::Member| _ = &it.name;
}

fn trellis_runtime_operation_error() {
    let _ = |a| _ = trellis_runtime::OperationError::request(a, "");
}

fn trellis_runtime_timeline() {
    let _ = trellis_runtime::Timeline::new;
    let _ = trellis_runtime::Timeline::now_us;
    let _ = |a| _ = trellis_runtime::Timeline::time_us(a, std::time::Instant::now());
    let _ = trellis_runtime::Timeline::view;
    let _ = trellis_runtime::Timeline::watch;
}

fn trellis_runtime_timeline_view() {
    let _ = trellis_runtime::TimelineView::during;
    let _ = trellis_runtime::TimelineView::enter_state;
    let _ = trellis_runtime::TimelineView::faults;
    let _ = trellis_runtime::TimelineView::healthy;
    let _ = trellis_runtime::TimelineView::last_changed;
    let _ = trellis_runtime::TimelineView::members;
    let _ = trellis_runtime::TimelineView::open;
    let _ = trellis_runtime::TimelineView::open_on;
    let _ = trellis_runtime::TimelineView::set;
    let _ = trellis_runtime::TimelineView::version;
}

fn trellis_scenario_fault_kind() {
    let _ = trellis_scenario::FaultKind::check_app;
}

fn trellis_scenario_observations() {
    let _ = trellis_scenario::Observations::set_sessions;
}

fn trellis_scenario_plan() {
    let _ = |it: &trellis_scenario::Plan| _ = &it.genesis_outputs_max;
}

fn trellis_scenario_schedule() {
    let _ = trellis_scenario::Schedule::suspects;
}

fn trellis_scenario_transfers() {
    let _ = trellis_scenario::Transfers::run_between;
}

fn trellis_sessions_chain_chain_app<T: trellis_sessions::chain::ChainApp>() {
    let _ = T::check_override;
    let _ = T::genesis_outputs_max;
}

fn trellis_sessions_chain_chain_deployment<T: trellis_sessions::chain::ChainDeployment>() {
    let _ = T::mine_with_answer;
}

fn trellis_sessions_chain_chain_options() {
    let _ = trellis_sessions::chain::ChainOptions::join;
}

fn trellis_sessions_chain_chain_session() {
    let _ = trellis_sessions::chain::ChainSession::finish_finality;
    let _ = trellis_sessions::chain::ChainSession::note_refusals;
    let _ = trellis_sessions::chain::ChainSession::spend_on_each_node;
}

fn trellis_sessions_kv_kv_session() {
    let _ = trellis_sessions::kv::KvSession::allow_lasting_failure;
    let _ = trellis_sessions::kv::KvSession::confirm_writer_works;
    let _ = trellis_sessions::kv::KvSession::connect;
    let _ = trellis_sessions::kv::KvSession::delete_on;
    let _ = trellis_sessions::kv::KvSession::later_writes;
    let _ = trellis_sessions::kv::KvSession::put_on;
    let _ = trellis_sessions::kv::KvSession::read_on;
}

fn trellis_sessions_kv_replica_observation<O: Observer>() {
    let _ = trellis_sessions::kv::ReplicaObservation::<O>::new;
}

fn trellis_sessions_kv_replica_view() {
    let _ = trellis_sessions::kv::ReplicaView::claimants;
    let _ = trellis_sessions::kv::ReplicaView::leadership;
}

fn trellis_sessions_kv_replica_watch<T: trellis_sessions::kv::ReplicaWatch>() {
    let _ = T::latest;
    let _ = T::observes;
    let _ = T::wait_for;
}

fn trellis_sessions_kv_replicated_kv<T: trellis_sessions::kv::ReplicatedKv>() {
    let _ = T::check_aborts;
    let _ = T::connect;
    let _ = T::observe;
    let _ = T::request_group;
    let _ = T::view_every;
}

fn trellis_sessions_kv_wait_failure() {
    let _ = |it: &trellis_sessions::kv::WaitFailure| _ = &it.0;
}

fn trellis_settings_run_settings() {
    let _ = trellis_settings::RunSettings::standard_otlp_endpoints;
}

fn trellis_steps_cfgsync_commands() {
    let _ = |it: &trellis_steps::CfgsyncCommands| _ = &it.client;
    let _ = |it: &trellis_steps::CfgsyncCommands| _ = &it.server;
}

fn trellis_steps_harness() {
    let _ = trellis_steps::Harness::options;
}

fn trellis_steps_harness_options() {
    let _ = trellis_steps::HarnessOptions::state;
    let _ = |it: &trellis_steps::HarnessOptions| _ = &it.keep;
    let _ = |it: &trellis_steps::HarnessOptions| _ = &it.ports;
}

fn trellis_steps_legacy_outsiders<T: trellis_steps::legacy::Outsiders>() {
    let _ = T::applications;
}

fn trellis_systems_bitcoin_flavour() {
    let _ = trellis_systems::bitcoin::Flavour::application;
    let _ = trellis_systems::bitcoin::Flavour::litecoin;
}

fn trellis_systems_devchain_devchain_app() {
    let _ = || _ = trellis_systems::devchain::DevchainApp::new("");
}
