//! Runs the program of `[chain_driver]`. What its operations mean is up to the caller.

use std::{panic, sync::Arc, thread};

use readable::shortened;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use thiserror::Error;
use trellis_clock::timeout;
use trellis_domain::NodeHandle;
use trellis_requests::Variables;

use super::SHOWN_CHARS_MAX;
use crate::{
    file::chain_driver::ChainDriverTable,
    node::{
        application::FileApp,
        client::NodeClient,
        driver::{Drivers, First, Launch, Reply, words},
    },
};

/// An operation without a result.
#[derive(Debug, Error)]
pub enum ChainDriverError {
    /// The driver hangs, has ended, refuses the operation, or gives an invalid answer.
    #[error("{0}")]
    Broken(String),
    /// The driver needed a node, which did not answer.
    #[error("{0}")]
    Unknown(String),
}

/// The program of `[chain_driver]`.
#[derive(Clone)]
pub struct ChainProgram {
    app: FileApp,
    table: Arc<ChainDriverTable>,
}

impl ChainProgram {
    /// `None` if the file of `app` names no chain driver.
    pub fn of(app: &FileApp) -> Option<Self> {
        Some(Self {
            table: app.file().chain_driver.clone()?,
            app: app.clone(),
        })
    }

    /// Its table.
    pub fn table(&self) -> &ChainDriverTable {
        &self.table
    }

    /// The result of `operation`, to which `node` is added. `expected` describes a valid result.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        node: &NodeHandle,
        mut operation: Value,
        expected: &str,
    ) -> Result<T, ChainDriverError> {
        let client = self.app.client(node);
        operation["node"] = json!(client.cluster.node_variable(node));
        let drivers = &client.cluster.drivers;
        self.exchange(drivers, Some(&client), &operation, expected)
            .await
    }

    /// The result of an operation that comes before any node, from a process of its own. It blocks the thread.
    pub fn ask_before_start<T: DeserializeOwned + Send>(
        &self,
        operation: &Value,
        expected: &str,
    ) -> Result<T, ChainDriverError> {
        let ask = || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            let runtime = runtime.map_err(|error| {
                ChainDriverError::Unknown(format!("cannot start the async runtime: {error}"))
            })?;
            runtime.block_on(async {
                let drivers = Drivers::default();
                self.exchange(&drivers, None, operation, expected).await
            })
        };
        // The files of nodes are rendered synchronously, often on a thread that already drives a runtime.
        thread::scope(|scope| scope.spawn(ask).join()).unwrap_or_else(|it| panic::resume_unwind(it))
    }

    async fn exchange<T: DeserializeOwned>(
        &self,
        drivers: &Drivers,
        client: Option<&NodeClient>,
        operation: &Value,
        expected: &str,
    ) -> Result<T, ChainDriverError> {
        use ChainDriverError::{Broken, Unknown};
        let file = self.app.file();
        let variables = file.variables(None, &Variables::new());
        let launch = Launch {
            words: words(&self.table.command, &variables).map_err(Broken)?,
            file,
            env: client.map_or_default(NodeClient::proxy_exceptions),
            renewals: client.map_or(0, NodeClient::driver_renewals),
            first: First::Operation(json!({"op": "hello"})),
            start_within: self.table.start_within,
        };
        let within = self.table.answer_within;
        let lease = drivers.lease(&launch, launch.start_within.saturating_add(within));
        let lease = lease.await.map_err(|error| Broken(error.to_string()))?;
        let name = &operation["op"];
        let Ok(reply) = timeout(within, lease.ask(operation)).await else {
            return Err(Broken(format!(
                "{launch} did not answer the operation {name} within {within:?}; it must flush each answer, and give up on a silent node with `unknown` before that time; a slower driver needs `answer_within` in [chain_driver]"
            )));
        };
        let shown = |text: &str| shortened(text, SHOWN_CHARS_MAX);
        match reply.map_err(|error| Broken(error.to_string()))? {
            Reply::Ok(result) => serde_json::from_str(result.get()).map_err(|error| {
                let result = shown(result.get());
                Broken(format!(
                    "{launch} answered the operation {name} with {result}; expected {expected} ({error})"
                ))
            }),
            Reply::Failed(why) => Err(Broken(format!(
                "{launch} failed at the operation {name}: {}",
                shown(&why)
            ))),
            Reply::Unknown(why) => Err(Unknown(format!(
                "{launch} has no result for the operation {name}: {}",
                shown(&why)
            ))),
        }
    }
}
