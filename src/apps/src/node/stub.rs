//! The client of a stub, and the messages between the two.

use std::{collections::BTreeMap, fmt, time::Duration};

use reqwest::{Method, RequestBuilder};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use trellis_clock::timeout;
use trellis_requests::{
    BYTES_MAX, Filled, HTTP, Received, ReceivedCredentials, Request, RequestError, StubRequest,
    Undecoded, header_object, json,
};

use super::client::{
    NodeClient,
    response::{
        Response,
        collected::{Gap, Items},
    },
};

/// The time for a response of the stub, beyond any that it is asked to wait.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// The time for the stub to search its whole record for a list of requests.
const SEARCH_WITHIN: Duration = Duration::from_mins(1);

/// The header that marks a rule from a step. Only such a rule can be a fault of the scenario.
///
/// The value of the header is the number of the step, or 0 in a background.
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

/// The requests that a rule or a count applies to.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StubSelection {
    /// A method and a path.
    pub like: String,
    /// A condition that the requests must meet.
    pub having: Option<Filled>,
}

/// A place in the record of a stub.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RecordPlace {
    /// The number of bytes before this place.
    pub offset: u64,
    /// The number of requests before this place.
    pub requests: usize,
}

/// Asks for the number of matching requests, as soon as there are `until` of them or the time is over.
#[derive(Serialize, Deserialize)]
pub struct CountQuestion {
    /// The requests to count.
    pub selection: StubSelection,
    /// The number that ends the wait.
    pub until: u64,
    /// The longest wait.
    pub within: Duration,
    /// The `end` of an incomplete count. The stub then completes that count instead of waiting.
    pub end: Option<u64>,
}

/// The reply to a [`CountQuestion`].
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct StubCount {
    /// The number of requests that are known to match.
    pub count: u64,
    /// The number of requests that may match, but for which the condition could not be decided.
    pub undecided: u64,
    /// The reason for the first undecided request.
    pub doubt: Option<String>,
    /// How often the stub has received something that is no request of plain HTTP/1.1.
    pub garbled: u64,
    /// The last requests of any kind.
    pub recent: Vec<String>,
    /// The places of the first and the last matching request.
    pub matches: Option<(RecordPlace, RecordPlace)>,
    /// The offset in the record up to which the count is meant to reach.
    pub end: u64,
    /// Whether the stub has tested all requests up to `end`.
    pub is_complete: bool,
}

/// Asks for the matching requests in a part of the record.
#[derive(Serialize, Deserialize)]
pub struct RequestsQuestion {
    /// The requests to return.
    pub selection: StubSelection,
    /// The place of the first request.
    pub from: RecordPlace,
    /// The offset at which the part ends.
    pub end: u64,
}

/// A step's assertion that a stub has received none of some requests.
#[derive(Serialize, Deserialize)]
pub struct AssertedAbsence {
    /// The requests that must not have arrived.
    pub selection: StubSelection,
    /// The number of the step.
    pub step: u64,
}

/// An error or a delay that should have been served to a request, but never was.
#[derive(Serialize, Deserialize)]
pub struct UnmetRule {
    /// The rule.
    pub rule: StubRule,
    /// The first requests that the stub received after the rule was set.
    pub missed: Vec<String>,
    /// Another rule that has responded to a request which this rule matched.
    pub hidden_by: Option<StubSelection>,
}

impl StubRule {
    /// Whether the response is an error or has a delay.
    pub fn is_fault(&self) -> bool {
        self.status >= 400 || self.after_ms > 0
    }

    /// The requests that the rule applies to.
    pub fn selection(&self) -> StubSelection {
        StubSelection {
            like: self.like.clone(),
            having: self.having.clone(),
        }
    }
}

/// As a step writes it.
impl fmt::Display for StubSelection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.having {
            Some(condition) => write!(f, "{} having {condition}", self.like),
            None => f.write_str(&self.like),
        }
    }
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

    /// Sets `rule` for the step with this number, which is 0 in a background.
    ///
    /// # Errors
    /// No reply in time, or [`RequestError::Unknown`] if the stub refuses the rule.
    pub async fn add_rule(&self, rule: &StubRule, step: u64) -> Result<(), RequestError> {
        let request = self.0.bare_request(Method::PUT, HTTP, "/_stub/responses")?;
        let request = request.header(STEP_HEADER, step).json(rule);
        exchange(request, Duration::ZERO).await.map(drop)
    }

    /// If `request` controls the stub, returns it with the number of its step, so that a rule which
    /// it sets counts like one from [`StubClient::add_rule`].
    pub fn mark_control_request(&self, request: &Request, step: u64) -> Option<Request> {
        let own = self.0.own(request).ok()?;
        let is_control =
            own.port().is_some() && own.templates().iter().any(|it| it.starts_with("/_stub/"));
        let header = (STEP_HEADER.to_owned(), step.to_string());
        is_control.then(|| request.clone().with_headers([header].into()))
    }

    /// Counts requests.
    ///
    /// # Errors
    /// No reply in time.
    pub async fn count(&self, question: &CountQuestion) -> Result<StubCount, RequestError> {
        let reply = self.ask("/_stub/count", question, question.within).await?;
        parsed(&reply)
    }

    /// The faults that have had no effect, apart from those that `absences` explain.
    ///
    /// # Errors
    /// No reply in time.
    pub async fn unmet_rules(
        &self,
        absences: &[AssertedAbsence],
    ) -> Result<Vec<UnmetRule>, RequestError> {
        parsed(&self.ask("/_stub/unmet", &absences, Duration::ZERO).await?)
    }

    /// The last of the `counted` requests as an answer, whose `/requests` are all of those.
    ///
    /// # Errors
    /// No reply in time.
    pub async fn answer(
        &self,
        selection: &StubSelection,
        counted: &StubCount,
    ) -> Result<Response, RequestError> {
        let count = json!({ "count": counted.count });
        let response = match counted.matches {
            Some((_, last)) => {
                let question = RequestsQuestion {
                    selection: StubSelection {
                        like: selection.like.clone(),
                        having: None,
                    },
                    from: last,
                    end: last.offset + 1,
                };
                let request = self.requests(&question, 1, Duration::ZERO).await?.remove(0);
                self.answer_of(request, &count)
            }
            None => Response::of_value(self.0.clone(), "has received", count.into()),
        };
        let stub = self.clone();
        let selection = selection.clone();
        let counted = counted.clone();
        let items = async move { stub.items(selection, counted).await };
        Ok(response.with_list("requests", items))
    }

    fn answer_of(&self, request: StubRequest, counted: &Value) -> Response {
        let fields = request.fields();
        let mut received = Received::of_driver(true, fields.json_with(counted));
        ReceivedCredentials::new(&fields.headers, received.body()).conceal_exact();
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

    async fn items(&self, selection: StubSelection, counted: StubCount) -> Result<Items, String> {
        if let Some(doubt) = counted.doubt {
            return Err(doubt);
        }
        let mut items = Items::default();
        let Some((from, _)) = counted.matches else {
            return Ok(items);
        };
        let question = RequestsQuestion {
            selection,
            from,
            end: counted.end,
        };
        let requests = self.requests(&question, counted.count, SEARCH_WITHIN).await;
        for request in requests.map_err(|error| readable::in_one_line(&error))? {
            let fields = request.fields();
            fields.body.as_ref()?;
            let json = fields.json_with(&json!({}));
            ReceivedCredentials::new(&fields.headers, &json).conceal_all();
            items.push_json(json, Some(header_object(&fields.headers)))?;
            if fields.is_undecoded {
                items.note_undecoded("an item has bytes that are invalid in their encoding");
            }
        }
        Ok(items)
    }

    /// Returns exactly `count` requests.
    async fn requests(
        &self,
        question: &RequestsQuestion,
        count: u64,
        wait: Duration,
    ) -> Result<Vec<StubRequest>, RequestError> {
        let reply = self.ask("/_stub/requests", question, wait).await?;
        let mut rest = &reply[..];
        let requests: Vec<_> = std::iter::from_fn(|| StubRequest::decode(&mut rest)).collect();
        if requests.len() as u64 != count {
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
        let request = self.0.bare_request(Method::POST, HTTP, path)?;
        exchange(request.json(question), wait).await
    }
}

/// Sends `request`, which asks the stub to take up to `wait`, and returns the body of the reply.
async fn exchange(request: RequestBuilder, wait: Duration) -> Result<Vec<u8>, RequestError> {
    let exchange = async {
        let response = request.send().await;
        let response = response.map_err(|error| RequestError::Http(error.into()))?;
        let status = response.status();
        let body = node_http::body(response, StubClient::REQUESTS_BYTES_MAX).await?;
        if status.is_success() {
            return Ok(body);
        }
        Err(RequestError::Unknown(String::from_utf8_lossy(&body).into()))
    };
    let within = wait + ANSWER_WITHIN;
    let reply = timeout(within, exchange).await;
    reply.map_err(|_| RequestError::TimedOut(within))?
}

fn parsed<T: DeserializeOwned>(reply: &[u8]) -> Result<T, RequestError> {
    serde_json::from_slice(reply).map_err(|error| {
        RequestError::Unknown(format!(
            "the stub is of another release of Trellis ({error}); start its cluster again"
        ))
    })
}
