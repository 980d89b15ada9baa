//! The tables `[[workload]]` and `[[expect]]` of a scenario file.

use std::{ops::Range, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de::Error as _};

use super::network::NetworkTable;
use crate::{
    AllSubmitted, Always, Clients, ConsistentLogs, Convergence, FaultKind, Faults,
    FinalTransactions, Finally, Isolated, Kills, Latency, Linearizable, Liveness, NoFailedRequest,
    NothingDoubled, NothingLost, Pauses, Query, RandomFaults, Reads, Requests, Restarts,
    ScenarioBuilder, Shows, Transfers, Writes,
    kv::{Anomaly, Isolation, Read},
};

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum WorkloadTable {
    Requests {
        request: String,
        body: Option<String>,
        #[serde(default)]
        headers: std::collections::BTreeMap<String, String>,
        /// The only status that is a success.
        expecting: Option<i32>,
        /// One node, or a kind as in "every proxy node". By default all nodes that have the port.
        to: Option<String>,
        per_second: u32,
    },
    Writes {
        clients: usize,
    },
    Reads {},
    Clients(ClientsTable),
    Transactions(ClientsTable),
    Queues {
        clients: usize,
        queues: usize,
        #[serde(default, deserialize_with = "trellis_settings::deserialize_duration")]
        #[schemars(with = "Option<String>")]
        give_up_after: Option<Duration>,
    },
    Logs {
        clients: usize,
        logs: usize,
        #[serde(default, deserialize_with = "trellis_settings::deserialize_duration")]
        #[schemars(with = "Option<String>")]
        give_up_after: Option<Duration>,
    },
    RandomFaults {
        faults: Vec<FaultKind>,
        /// Nodes of `needs` that are victims too, such as "DB".
        #[serde(default)]
        including: Vec<String>,
        /// The only victims.
        #[serde(default)]
        only_on: Vec<String>,
        /// Whether a node with damaged files may refuse to start.
        #[serde(default)]
        may_refuse_to_start: bool,
    },
    Transfers {
        per_second: Option<u32>,
        per_block: Option<u32>,
        #[serde(default = "default_wallets")]
        wallets: u64,
        #[serde(default = "default_funds")]
        funds: u64,
        /// Whether the last wallet spends each coin twice.
        #[serde(default)]
        conflicts: bool,
    },
    Restarts(FaultTable),
    Kills(FaultTable),
    Pauses {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        lasting: Duration,
        #[serde(deserialize_with = "interval")]
        #[schemars(with = "String")]
        every: Range<Duration>,
        #[serde(default)]
        sparing: Vec<String>,
    },
    Network(NetworkTable),
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ClientsTable {
    clients: usize,
    keys: usize,
    #[serde(default, deserialize_with = "trellis_settings::deserialize_duration")]
    #[schemars(with = "Option<String>")]
    give_up_after: Option<Duration>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct FaultTable {
    #[serde(deserialize_with = "interval")]
    #[schemars(with = "String")]
    every: Range<Duration>,
    #[serde(default)]
    sparing: Vec<String>,
    #[serde(default)]
    all_nodes: bool,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub(super) enum ExpectTable {
    Always {
        that: String,
        #[serde(default = "default_silence_max", deserialize_with = "duration")]
        #[schemars(with = "String")]
        silence_max: Duration,
    },
    Finally {
        that: String,
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    Latency {
        percent: f64,
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    NoFailedRequest {},
    Query {
        query: String,
        below: f64,
        percent: Option<f64>,
    },
    NothingLost {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    Linearizable {},
    Isolation {
        /// As in the step, such as "serializable".
        #[schemars(with = "String")]
        level: Isolation,
    },
    ConsistentLogs {
        /// Whether no message may be doubled either.
        #[serde(default)]
        exactly_once: bool,
    },
    NothingDoubled {},
    Shows {
        #[serde(deserialize_with = "anomaly")]
        #[schemars(with = "String")]
        anomaly: Anomaly,
    },
    Liveness {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        blocks_every: Duration,
    },
    Convergence {
        blocks: u64,
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    FinalTransactions {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        within: Duration,
    },
    AllSubmitted {
        #[serde(deserialize_with = "duration")]
        #[schemars(with = "String")]
        settled_within: Duration,
    },
}

pub(super) fn workloads<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<WorkloadTable>, D::Error> {
    let tables = Vec::deserialize(deserializer)?;
    for table in &tables {
        if let WorkloadTable::Transfers {
            per_second: Some(_),
            per_block: Some(_),
            ..
        } = table
        {
            return Err(D::Error::custom(
                "transfers take per_second or per_block, not both",
            ));
        }
    }
    Ok(tables)
}

impl WorkloadTable {
    pub(super) fn add_to(self, scenario: ScenarioBuilder, run_for: Duration) -> ScenarioBuilder {
        match self {
            Self::Requests {
                request,
                body,
                headers,
                expecting,
                to,
                per_second,
            } => {
                let mut requests = Requests::per_second(per_second, request).with_headers(headers);
                if let Some(nodes) = to {
                    requests = requests.to(nodes);
                }
                if let Some(status) = expecting {
                    requests = requests.expecting(status);
                }
                scenario.workload(match body {
                    Some(body) => requests.with_body(body),
                    None => requests,
                })
            }
            Self::Reads {} => scenario.workload(Reads::after_writes(Read::Linearizable)),
            Self::Clients(table) => scenario.workload(table.apply(Clients::sharing)),
            Self::Transactions(table) => scenario.workload(table.apply(Clients::with_transactions)),
            Self::Logs {
                clients,
                logs,
                give_up_after,
            } => scenario.workload(limited(Clients::with_logs(clients, logs), give_up_after)),
            Self::Queues {
                clients,
                queues,
                give_up_after,
            } => scenario.workload(limited(
                Clients::with_queues(clients, queues),
                give_up_after,
            )),
            Self::RandomFaults {
                faults,
                including,
                only_on,
                may_refuse_to_start,
            } => scenario.workload(
                RandomFaults::of(faults, run_for)
                    .including(including)
                    .only_on(only_on)
                    .allowing_refusals(may_refuse_to_start),
            ),
            Self::Writes { clients } => scenario.workload(Writes::by_clients(clients)),
            Self::Transfers {
                per_second,
                per_block,
                wallets,
                funds,
                conflicts,
            } => {
                let transfers = match per_block {
                    Some(rate) => Transfers::per_block(rate),
                    None => Transfers::per_second(per_second.unwrap_or(1)),
                };
                let transfers = transfers.between(wallets).funded_with(funds);
                scenario.workload(transfers.with_conflicts(conflicts))
            }
            Self::Restarts(table) => scenario.workload(table.apply(Restarts::every)),
            Self::Kills(table) => scenario.workload(table.apply(Kills::every)),
            Self::Pauses {
                lasting,
                every,
                sparing,
            } => scenario.workload(Pauses::every(every, lasting).sparing(sparing)),
            Self::Network(table) => table.add_to(scenario),
        }
    }
}

impl ClientsTable {
    fn apply(self, clients: fn(usize, usize) -> Clients) -> Clients {
        limited(clients(self.clients, self.keys), self.give_up_after)
    }
}

fn limited(clients: Clients, give_up_after: Option<Duration>) -> Clients {
    give_up_after.map_or(clients, |it| clients.giving_up_after(it))
}

impl FaultTable {
    fn apply(self, fault: fn(Range<Duration>) -> Faults) -> Faults {
        let faults = fault(self.every).sparing(self.sparing);
        if self.all_nodes {
            faults.of_all_nodes()
        } else {
            faults
        }
    }
}

impl ExpectTable {
    pub(super) fn add_to(self, scenario: ScenarioBuilder) -> ScenarioBuilder {
        match self {
            Self::Always { that, silence_max } => {
                scenario.expect(Always::that(that).with_silence_max(silence_max))
            }
            Self::Finally { that, within } => scenario.expect(Finally::within(within, that)),
            Self::Latency { percent, within } => scenario.expect(Latency::of(percent, within)),
            Self::NoFailedRequest {} => scenario.expect(NoFailedRequest),
            Self::Query {
                query,
                below,
                percent,
            } => scenario
                .expect(Query::stays_below(query, below).for_percent(percent.unwrap_or(100.0))),
            Self::NothingLost { within } => scenario.expect(NothingLost::within(within)),
            Self::Linearizable {} => scenario.expect(Linearizable::history()),
            Self::Isolation { level } => scenario.expect(Isolated::at(level)),
            Self::ConsistentLogs { exactly_once: true } => {
                scenario.expect(ConsistentLogs::exactly_once())
            }
            Self::ConsistentLogs { .. } => scenario.expect(ConsistentLogs::at_least_once()),
            Self::FinalTransactions { within } => {
                scenario.expect(FinalTransactions::everywhere_within(within))
            }
            Self::NothingDoubled {} => scenario.expect(NothingDoubled),
            Self::Shows { anomaly } => scenario.expect(Shows::anomaly(anomaly)),
            Self::Liveness { blocks_every } => {
                scenario.expect(Liveness::blocks_every(blocks_every))
            }
            Self::Convergence { blocks, within } => {
                scenario.expect(Convergence::to(blocks, within))
            }
            Self::AllSubmitted { settled_within } => {
                scenario.expect(AllSubmitted::settled_within(settled_within))
            }
        }
    }
}

fn default_wallets() -> u64 {
    2
}

fn default_funds() -> u64 {
    1_000_000
}

fn default_silence_max() -> Duration {
    trellis_watch::SILENCE_MAX
}

pub(super) fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    let duration = trellis_settings::deserialize_duration(deserializer)?;
    Ok(duration.unwrap_or_default())
}

fn anomaly<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Anomaly, D::Error> {
    String::deserialize(deserializer)?
        .parse()
        .map_err(D::Error::custom)
}

/// `"10s..30s"`, or `"10s"` for a constant interval.
pub(super) fn interval<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Range<Duration>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let (start, end) = text.split_once("..").unwrap_or((&text, &text));
    match [start, end].map(humantime::parse_duration) {
        [Ok(start), Ok(end)] if start <= end && !end.is_zero() => Ok(start..end),
        _ => Err(D::Error::custom(
            "expected an interval such as \"10s..30s\"",
        )),
    }
}
