//! Operations on keys, lists, logs and queues, by the `[client]` table of an application file.

mod call;
mod classify;
mod console;
pub(crate) mod doubts;
pub(crate) mod error;
pub(crate) mod missing;
pub(crate) mod operands;
pub(crate) mod padding;
mod requests;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use node_http::Connections;
use parking_lot::{Mutex, MutexGuard};
use readable::shortened;
use trellis_clock::timeout;
use trellis_consistency::{Action, ClientKind};
use trellis_domain::NodeName;
use trellis_requests::{
    RequestError, is_only_error,
    json::{self, Value},
};

pub(super) use self::call::probe;
use self::{
    call::{Call, READ, Unexpected, with_result},
    classify::{Class, Doubt, Said, classify},
    error::KeyError,
    missing::MissingKeys,
    requests::Outcome,
};
use crate::{
    file::keys::{DriverCommand, KeyAccess},
    node::{
        client::NodeClient,
        driver::{Drivers, Reply},
    },
};

/// Longer than stores usually try to commit a write, so that their own error arrives.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The limit for callers that have one of their own.
const PATIENT_WITHIN: Duration = Duration::from_hours(24);
/// The key that is read to see whether a node or a new driver answers.
const PROBE_KEY: &str = "trellis-probe";
/// The same for a driver that has only logs. It is the first log of the clients, since others may not exist.
const PROBE_LOG: &str = "log-1";
const SHOWN_CHARS_MAX: usize = 200;

/// What one user of `[client]` keeps between its operations. Clones share it.
#[derive(Clone, Default)]
pub struct KeyConnection {
    drivers: Drivers,
    pub(crate) http: Arc<Connections>,
    is_patient: bool,
    statements: Arc<Mutex<Vec<String>>>,
    error_response: Arc<Mutex<Option<String>>>,
}

impl KeyConnection {
    /// A connection for a caller with a time limit of its own. Only a limit in the file still applies.
    pub fn patient() -> Self {
        Self {
            is_patient: true,
            ..Self::default()
        }
    }

    /// What a node has said in response to the last request that has failed.
    #[doc(hidden)]
    pub fn error_response(&self) -> Option<String> {
        self.error_response.lock().clone()
    }
}

/// The operations of `[client]` on one node.
pub struct KeyClient {
    client: NodeClient,
    answerers: Mutex<BTreeSet<NodeName>>,
}

impl NodeClient {
    /// The same client, with `connection` for the operations on keys. Without one, each of them starts a driver.
    #[must_use]
    pub fn through(mut self, connection: &KeyConnection) -> Self {
        self.connection = Some(connection.clone());
        self
    }

    /// A number that is equal for nodes with the same `[client]` table.
    #[doc(hidden)]
    pub fn client_table(&self) -> Option<usize> {
        self.file.client_origin
    }

    /// The client for the operations of its `[client]` table.
    #[doc(hidden)]
    pub fn keys(self) -> KeyClient {
        KeyClient {
            client: self,
            answerers: Mutex::default(),
        }
    }
}

impl KeyClient {
    /// Performs `action` on a key, a log or a queue. Returns it with its results; none for a swap that has found another value.
    ///
    /// # Errors
    /// It was not acknowledged, or the response has no result.
    pub async fn perform(&self, key: &str, action: &Action) -> Result<Option<Action>, KeyError> {
        let sent = self.client.cluster.padded_action(action);
        let result = self.send(Call::new(key, &sent)).await?;
        let result = match (action, result) {
            (Action::Read { .. }, Value::String(text)) => {
                self.client.cluster.unpadded(&text).into()
            }
            (_, result) => result,
        };
        with_result(action.clone(), &result).map_err(|it| self.unexpected(&it, &result))
    }

    /// Reads a key by `client.read`, or with `is_local` by `client.local_read` if the file has it.
    ///
    /// # Errors
    /// The answer shows neither a value nor its absence.
    pub async fn read(&self, key: &str, is_local: bool) -> Result<Option<String>, KeyError> {
        let call = Call {
            key,
            action: &READ,
            is_local,
        };
        let value = self.send(call).await?;
        Ok(value
            .as_str()
            .map(|text| self.client.cluster.unpadded(text)))
    }

    /// The nodes that have answered its operations, if the file follows redirects.
    pub fn into_answerers(self) -> BTreeSet<NodeName> {
        self.answerers.into_inner()
    }

    fn answer_within(&self) -> Duration {
        match &self.client.connection {
            Some(connection) if connection.is_patient => PATIENT_WITHIN,
            _ => ANSWER_WITHIN,
        }
    }

    fn missing_keys(&self) -> MutexGuard<'_, MissingKeys> {
        self.client.cluster.missing_keys.lock()
    }

    /// A client for the requests that Trellis adds to an operation, whose nodes are no evidence for it.
    fn aside(&self) -> Self {
        self.client.clone().keys()
    }

    /// A driver must keep to its protocol. A node may answer anything during a fault.
    fn unexpected(&self, form: &Unexpected, result: &Value) -> KeyError {
        let result = json::shown_up_to(result, SHOWN_CHARS_MAX);
        let text = format!(
            "{} gave {result}; expected {}",
            form.operation, form.expected
        );
        match self.client.driver() {
            Some(_) => KeyError::Driver(format!("the driver is wrong: {text}")),
            None => KeyError::Other(text),
        }
    }

    /// Waits until its connection has a driver that has started, if the file has one. Cancel-safe.
    ///
    /// # Errors
    /// The driver is broken, or has not answered `within` this time or its own limit.
    pub async fn connect(&self, within: Option<Duration>) -> Result<(), KeyError> {
        if let (Some(connection), Some(driver)) = (&self.client.connection, self.client.driver())
            && !self.client.file.is_serverless
        {
            let within = within.unwrap_or(PATIENT_WITHIN);
            let lease = self
                .client
                .lease_driver(&connection.drivers, probe(driver), within);
            lease.await?.release();
        }
        Ok(())
    }

    /// Checks that the node answers a local read, even if it refuses it. Without keys there is nothing to ask.
    ///
    /// # Errors
    /// Why it does not `within` this time.
    pub async fn probe(&self, within: Duration) -> Result<(), String> {
        let access = self.client.file.client.as_ref();
        if access.is_some_and(|it| !it.serves(ClientKind::Keys)) {
            return Ok(());
        }
        self.connect(Some(within))
            .await
            .map_err(|it| it.to_string())?;
        let call = Call::local_read(PROBE_KEY);
        let asked = async {
            match access {
                Some(KeyAccess::Requests(keys)) => self.probe_by_request(keys, call).await,
                _ => self.send(call).await.map(drop),
            }
        };
        match timeout(within, asked).await {
            Ok(Ok(()) | Err(KeyError::Refused(_) | KeyError::NoQuorum(_))) => Ok(()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(no_answer(within)),
        }
    }

    /// The value of `call`, as [`Class::Value`] has it; `null` for a missing key.
    async fn send(&self, call: Call<'_>) -> Result<Value, KeyError> {
        if let Some(console) = self.console(call.action.kind()) {
            return Box::pin(self.by_console(console, call)).await;
        }
        match &self.client.file.client {
            Some(KeyAccess::Requests(keys)) => self.by_request(keys, call).await,
            Some(KeyAccess::Driver(driver)) => self.by_driver(driver, call).await,
            None => Err(KeyError::Other(
                "the application file has no [client] table".to_owned(),
            )),
        }
    }

    async fn by_driver(&self, driver: &DriverCommand, call: Call<'_>) -> Result<Value, KeyError> {
        let connection = self.client.connection.clone().unwrap_or_default();
        let (within, operation) = (self.answer_within(), call.to_json());
        let reply = if self.client.file.is_serverless {
            let unanswered = |error: RequestError| KeyError::NoAnswer(error.to_string());
            let reply = timeout(within, self.client.ask_in_node(&operation)).await;
            reply.map(|it| it.map_err(unanswered))
        } else {
            let free_within = driver.start_within.saturating_add(within);
            let lease = self
                .client
                .lease_driver(&connection.drivers, probe(driver), free_within);
            timeout(within, lease.await?.ask(&operation)).await
        };
        let reply = reply.map_err(|_| KeyError::NoAnswer(no_answer(within)))??;
        let text = || match &reply {
            Reply::Ok(result) => shortened(result.get(), SHOWN_CHARS_MAX),
            Reply::Failed(text) | Reply::Unknown(text) => text.clone(),
        };
        let class = match &reply {
            Reply::Ok(result)
                if call.operation() == classify::Operation::Write
                    && self.client.guesses()
                    && is_only_error(result.get()) =>
            {
                Class::Unknown(Doubt::Expected("true or null"))
            }
            _ => classify(call.operation(), Said::Driver(&reply)),
        };
        match class {
            Class::Value(value) => Ok(value),
            Class::Missing => Ok(Value::Null),
            Class::Refused => Err(KeyError::Refused(text())),
            Class::Unknown(Doubt::Expected(expected)) => Err(KeyError::Driver(format!(
                "the driver answered {operation} with the result {}; expected {expected}",
                text()
            ))),
            Class::Unknown(_) => Err(KeyError::NoAnswer(text())),
        }
    }
}

fn no_answer(within: Duration) -> String {
    format!("no answer within {:?}", readable::rounded(within))
}
