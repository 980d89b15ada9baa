//! JSON-RPC calls to one node, single and in batches.

use std::{sync::Arc, time::Duration};

use node_http::{QUEUE_FULL, QUEUE_FULL_PAUSE};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json, value::RawValue};
use trellis_chain::{
    SourceError, SourceErrorKind,
    http::{HttpClient, HttpConfig, HttpConfigError, decode},
};
use trellis_clock::{Instant, sleep};

/// Error codes of nodes.
pub mod code {
    /// A block without a body, among others.
    pub const MISC: i64 = -1;
    /// No such block or transaction.
    pub const NOT_FOUND: i64 = -5;
    /// A parameter out of range, such as a height above the tip.
    pub const INVALID_PARAMETER: i64 = -8;
    /// No such wallet, or one that is not loaded.
    pub const WALLET_NOT_FOUND: i64 = -18;
    /// The node is starting.
    pub const WARMING_UP: i64 = -28;
}

/// The JSON-RPC of one node.
#[derive(Clone, Debug)]
pub struct BitcoinRpc {
    pub(super) http: HttpClient,
    wallet: Option<Arc<str>>,
}

/// An answer in the style of JSON-RPC 1 (both keys, one of them null) or 2 (one key).
#[derive(Deserialize)]
struct Reply {
    result: Option<Box<RawValue>>,
    error: Option<Failure>,
    id: Option<usize>,
}

#[derive(Deserialize)]
struct Failure {
    code: i64,
    #[serde(default)]
    message: String,
}

impl Reply {
    fn read<T: DeserializeOwned>(self) -> Result<T, SourceErrorKind> {
        if let Some(Failure { code, message }) = self.error {
            return Err(SourceErrorKind::Node { code, message });
        }
        // Calls without a result answer null.
        let result = self.result.unwrap_or_else(|| RawValue::NULL.to_owned());
        decode(result.get().as_bytes())
    }
}

impl BitcoinRpc {
    /// A client for one node.
    pub fn new(config: HttpConfig) -> Result<Self, HttpConfigError> {
        // A stopping node waits half a minute for open connections, so none are kept.
        let http = HttpClient::new(config, 0)?;
        Ok(Self { http, wallet: None })
    }

    /// The name of the node in errors.
    pub fn name(&self) -> &str {
        &self.http.config().name
    }

    /// The same node, with its wallet `name` for calls about wallets.
    pub(super) fn wallet(&self, name: &str) -> Self {
        Self {
            http: self.http.clone(),
            wallet: Some(name.into()),
        }
    }

    /// Calls `method` with the array `params`.
    pub async fn call<T: DeserializeOwned>(
        &self,
        method: &str,
        params: Value,
    ) -> Result<T, SourceError> {
        self.call_longer(Duration::ZERO, method, params).await
    }

    /// Calls a method that needs more time than others.
    pub(super) async fn call_longer<T: DeserializeOwned>(
        &self,
        longer: Duration,
        method: &str,
        params: Value,
    ) -> Result<T, SourceError> {
        let answered = async {
            let answer = self.post(&request(0, method, params), longer).await?;
            decode::<Reply>(&answer)?.read()
        };
        answered.await.map_err(|kind| self.http.error(method, kind))
    }

    /// Calls `method` for each of `params` in one request. Returns the results in order, up to the
    /// first call that failed.
    pub(super) async fn batch<T: DeserializeOwned>(
        &self,
        method: &str,
        params: impl Iterator<Item = Value>,
    ) -> Result<Vec<T>, SourceError> {
        let calls = params.enumerate().map(|(id, it)| request(id, method, it));
        let calls: Vec<Value> = calls.collect();
        if calls.is_empty() {
            return Ok(Vec::new());
        }
        let answered = async {
            let answer = self.post(&Value::from(calls), Duration::ZERO).await?;
            // Answers come in any order.
            let mut replies: Vec<Reply> = decode(&answer)?;
            replies.sort_by_key(|reply| reply.id);
            let succeeded = replies
                .into_iter()
                .take_while(|reply| reply.error.is_none());
            succeeded.map(Reply::read).collect::<Result<_, _>>()
        };
        answered.await.map_err(|kind| self.http.error(method, kind))
    }

    /// Sends `request` until the node has room for it, within the time limit of one call.
    async fn post(&self, request: &Value, longer: Duration) -> Result<Vec<u8>, SourceErrorKind> {
        let path = match &self.wallet {
            Some(wallet) => format!("/wallet/{wallet}"),
            None => "/".to_owned(),
        };
        let mut within = self.http.config().within + longer;
        let deadline = Instant::now() + within;
        loop {
            let sent = self.http.send(&path, Some(request.to_string()), within);
            let answer = sent.await;
            within = deadline.saturating_duration_since(Instant::now() + QUEUE_FULL_PAUSE);
            let is_full = matches!(&answer, Err(SourceErrorKind::Node { message, .. }) if message == QUEUE_FULL);
            if !is_full || within < QUEUE_FULL_PAUSE {
                return answer;
            }
            sleep(QUEUE_FULL_PAUSE).await;
        }
    }
}

fn request(id: usize, method: &str, params: Value) -> Value {
    json!({"jsonrpc": "2.0", "id": id, "method": method, "params": params})
}

/// `None` for the error with the code `absent`.
pub(super) fn unless<T>(
    absent: i64,
    answer: Result<T, SourceError>,
) -> Result<Option<T>, SourceError> {
    match answer {
        Err(error) if error.code() == Some(absent) => Ok(None),
        answer => answer.map(Some),
    }
}
