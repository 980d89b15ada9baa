//! The client of a stub, and the messages between the two.

use std::{collections::BTreeMap, time::Duration};

use reqwest::Method;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use trellis_clock::timeout;
use trellis_requests::{
    BYTES_MAX, Filled, HTTP, Received, RequestError, StubRequest, Undecoded, conceal_credential,
    header_object, json,
};

use super::client::{
    NodeClient,
    response::{
        Response,
        collected::{Gap, Items},
        credentials_of,
    },
};

/// The time for a response of the stub, beyond any that it is asked to wait.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// The header that marks a rule from a step. Only such a rule can be a fault of the scenario.
///
/// Its value is the same for the rules of consecutive steps, rises with each such group, and is 0 in a background.
pub const STEP_HEADER: &str = "trellis-step";

/// The response to the requests that are `like` a method and a path.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StubRule {
    /// Such as `POST /charges/*?mode=test`.
    pub like: String,
    /// A condition that the request must meet.
    #[serde(default)]
    pub having: Option<Filled>,
    /// How many requests get this response; without it, all do.
    #[serde(default)]
    pub times: Option<u64>,
    /// The status of the response.
    pub status: u16,
    /// Its headers.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    /// Its body.
    #[serde(default)]
    pub body: String,
    /// Its delay.
    #[serde(default)]
    pub after_ms: u64,
}

/// Asks for the number of matching requests, as soon as there are `until` of them or the time is over.
#[derive(Serialize, Deserialize)]
pub struct CountQuestion {
    /// A method and a path.
    pub like: String,
    /// The number that ends the wait.
    pub until: u64,
    /// The longest wait.
    pub within: Duration,
}

/// The reply to a [`CountQuestion`].
#[derive(Serialize, Deserialize)]
pub struct StubCount {
    /// The number of matching requests.
    pub count: u64,
    /// How often the stub has received something that is no request of plain HTTP/1.1.
    pub garbled: u64,
    /// The last requests of any kind.
    pub recent: Vec<String>,
}

/// Asks for the matching requests from the number `from` up to, but without, `to`.
#[derive(Serialize, Deserialize)]
pub struct RequestsQuestion {
    /// A method and a path.
    pub like: String,
    /// The first has the number 0.
    pub from: u64,
    /// The end.
    pub to: u64,
}

/// A rule with an error or a delay that has met no request, while other requests may have been meant for it.
#[derive(Serialize, Deserialize)]
pub struct UnmetRule {
    /// The rule.
    pub rule: StubRule,
    /// The first of those requests.
    pub missed: Vec<String>,
}

/// The client of a stub.
#[derive(Clone)]
pub struct StubClient(NodeClient);

impl StubClient {
    /// The size limit of the reply to a [`RequestsQuestion`]. It has room for the head of a request with the largest body.
    pub const REQUESTS_BYTES_MAX: usize = BYTES_MAX + (1 << 20);

    /// `None` if the node of `client` is no stub.
    pub fn of(client: &NodeClient) -> Option<Self> {
        client.file.is_stub().then(|| Self(client.clone()))
    }

    /// Counts requests.
    ///
    /// # Errors
    /// No reply in time.
    pub async fn count(&self, question: &CountQuestion) -> Result<StubCount, RequestError> {
        let reply = self.ask("/_stub/count", question, question.within).await?;
        parsed(&reply)
    }

    /// The faults that have had no effect.
    ///
    /// # Errors
    /// No reply in time.
    pub async fn unmet_rules(&self) -> Result<Vec<UnmetRule>, RequestError> {
        parsed(&self.ask("/_stub/unmet", &(), Duration::ZERO).await?)
    }

    /// The last of the first `count` matching requests as an answer, whose `/requests` are all of those.
    ///
    /// # Errors
    /// No reply in time.
    pub async fn answer(&self, like: &str, count: u64) -> Result<Response, RequestError> {
        let question = |from| RequestsQuestion {
            like: like.to_owned(),
            from,
            to: count,
        };
        let counted = json!({ "count": count });
        let last = self.requests(&question(count.saturating_sub(1))).await?;
        let response = match last.into_iter().next() {
            Some(last) => self.answer_of(last, &counted),
            None => Response::of_value(self.0.clone(), "has received", counted.into()),
        };
        let stub = self.clone();
        let all = question(0);
        Ok(response.with_list("requests", async move { stub.items(&all).await }))
    }

    fn answer_of(&self, request: StubRequest, counted: &Value) -> Response {
        let fields = request.fields();
        let mut received = Received::of_driver(true, fields.json_with(counted));
        if fields.is_undecoded {
            let reason = "the request has bytes that are invalid in their encoding";
            received.undecoded.push(Undecoded::bytes("", reason));
        }
        received.answer.status = 200;
        received.headers = fields.headers;
        let unparsed = |why| Some(Gap::Unparsed(format!("cannot read /body: {why}")));
        let body = match &fields.body {
            Err(why) => {
                received.undecoded.push(Undecoded::value("/body", why));
                Err(None)
            }
            Ok(_) if fields.is_broken => Err(unparsed("it is not valid JSON".to_owned())),
            Ok(body) => json::parse_json(body).map_err(unparsed),
        };
        let known = [counted, &fields.head]
            .into_iter()
            .filter_map(Value::as_object)
            .flatten();
        let mut all: json::Map = known
            .map(|(name, it)| (name.clone(), it.clone().into()))
            .collect();
        let gap = body
            .map(|body| all.insert("body".to_owned(), body))
            .err()
            .flatten();
        Response::composed(self.0.clone(), "has received", received, all.into()).with_gap(gap)
    }

    async fn items(&self, question: &RequestsQuestion) -> Result<Items, String> {
        let requests = self.requests(question).await;
        let mut items = Items::default();
        for request in requests.map_err(|error| readable::in_one_line(&error))? {
            let fields = request.fields();
            fields.body.as_ref()?;
            let headers = Some(header_object(&fields.headers));
            items.push_json(fields.json_with(&json!({})), headers)?;
            items.is_undecoded |= fields.is_undecoded;
            credentials_of(&fields.headers).for_each(|it| conceal_credential(&it));
        }
        Ok(items)
    }

    async fn requests(
        &self,
        question: &RequestsQuestion,
    ) -> Result<Vec<StubRequest>, RequestError> {
        let reply = self
            .ask("/_stub/requests", question, Duration::ZERO)
            .await?;
        let mut rest = &reply[..];
        let requests: Vec<_> = std::iter::from_fn(|| StubRequest::decode(&mut rest)).collect();
        if requests.len() as u64 != question.to - question.from {
            let problem = "the stub no longer has the requests that it has counted";
            return Err(RequestError::Unknown(problem.to_owned()));
        }
        Ok(requests)
    }

    async fn ask(
        &self,
        path: &str,
        question: &impl Serialize,
        wait: Duration,
    ) -> Result<Vec<u8>, RequestError> {
        let request = self
            .0
            .bare_request(Method::POST, HTTP, path)?
            .json(question);
        let exchange = async {
            let response = request.send().await;
            let response = response.map_err(|error| RequestError::Http(error.into()))?;
            let status = response.status();
            let body = node_http::body(response, Self::REQUESTS_BYTES_MAX).await?;
            if status.is_success() {
                return Ok(body);
            }
            Err(RequestError::Unknown(String::from_utf8_lossy(&body).into()))
        };
        let within = wait + ANSWER_WITHIN;
        let reply = timeout(within, exchange).await;
        reply.map_err(|_| RequestError::TimedOut(within))?
    }
}

fn parsed<T: DeserializeOwned>(reply: &[u8]) -> Result<T, RequestError> {
    serde_json::from_slice(reply).map_err(|error| {
        RequestError::Unknown(format!(
            "the stub is of another release of Trellis ({error}); start its cluster again"
        ))
    })
}
