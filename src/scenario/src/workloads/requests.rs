//! Requests at a constant rate.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use async_trait::async_trait;
use tokio::{
    task::JoinSet,
    time::{Instant, interval},
};
use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, NodeClient, Request, Variables};
use trellis_report::Fact;

use crate::{Context, Latencies, Plan, StepError, StepResult, Workload};

/// How long a node may take to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// How many requests may wait for their answers; others fail.
const IN_FLIGHT_MAX: usize = 10_000;
/// How often the running nodes are looked up.
const REFRESH_EVERY: Duration = Duration::from_millis(100);

/// Sends a request to the running nodes round-robin at a constant rate, whether or not earlier ones were answered.
#[derive(Debug, Clone)]
pub struct Requests {
    per_second: u32,
    request: String,
    body: Option<String>,
    headers: BTreeMap<String, String>,
    /// Cancelled at the first success of this request.
    answered: CancellationToken,
}

impl Requests {
    /// `rate` requests a second, such as `GET /health`, or the name of a request in the file of the application.
    pub fn per_second(rate: u32, request: impl Into<String>) -> Self {
        Self {
            per_second: rate,
            request: request.into(),
            body: None,
            headers: BTreeMap::new(),
            answered: CancellationToken::new(),
        }
    }

    /// Sets the body; JSON, unless the file of the application sets another type.
    #[must_use]
    pub fn with_body(mut self, body: impl Into<String>) -> Self {
        self.body = Some(body.into());
        self
    }

    /// Adds headers.
    #[must_use]
    pub fn with_headers(mut self, headers: BTreeMap<String, String>) -> Self {
        self.headers.extend(headers);
        self
    }

    /// Waits for the first success of this workload or of a clone. Cancel-safe.
    pub async fn answered(&self) {
        self.answered.cancelled().await;
    }

    fn parsed_request(&self, file: &AppFile) -> Result<Request, String> {
        let request = file.request(&self.request)?;
        let request = request.with_headers(self.headers.clone());
        Ok(match &self.body {
            Some(body) => request.with_body(body),
            None => request,
        })
    }
}

impl fmt::Display for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} times {} a second", self.per_second, self.request)
    }
}

#[async_trait]
impl Workload for Requests {
    fn plan(&self, plan: &mut Plan) {
        if self.per_second == 0 {
            plan.refuse(format!("{self}: it needs a rate"));
        }
        if let Err(problem) = self.parsed_request(&plan.file) {
            plan.refuse(format!("{self}: {problem}"));
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        let values = context.values();
        let request = self.parsed_request(values.file()).map_err(StepError::new)?;
        let request = Arc::new(request);
        let latencies = context.latencies();
        // Requests that are late are sent at once, and their latency counts from when they were due.
        let mut due = interval(Duration::from_secs(1) / self.per_second);
        let mut refresh = interval(REFRESH_EVERY);
        let mut nodes = values.running();
        let mut has_success = false;
        let mut count = 0;
        let mut sent = JoinSet::new();
        loop {
            tokio::select! {
                () = context.stop.cancelled() => break,
                _ = refresh.tick() => {
                    nodes = values.running();
                    record(context);
                }
                Some(is_success) = sent.join_next() => if is_success? && !has_success {
                    has_success = true;
                    self.answered.cancel();
                },
                due = due.tick() => {
                    count += 1;
                    match nodes.get(count % nodes.len().max(1)) {
                        None => latencies.add(Err("no node is running".to_owned())),
                        Some(_) if sent.len() == IN_FLIGHT_MAX => {
                            latencies.add(Err(format!("{IN_FLIGHT_MAX} requests are not answered yet")));
                        }
                        Some(node) => {
                            sent.spawn(send(node.clone(), Arc::clone(&request), due, latencies.clone()));
                        }
                    }
                }
            }
        }
        if sent.join_all().await.contains(&true) || has_success {
            return Ok(());
        }
        let error = latencies.last_error().unwrap_or_default();
        Err(StepError::new(format!(
            "no request was answered with a success; the last error: {error}"
        )))
    }
}

/// Records the requests of the last second, for the history of the run.
fn record(context: &Context) {
    if let Some(recent) = context.latencies().take_recent() {
        let journal = context.cluster.journal();
        journal.observe(|| vec![Fact::new("requests", None, recent)]);
    }
}

/// Returns whether the answer was a success.
async fn send(node: NodeClient, request: Arc<Request>, due: Instant, latencies: Latencies) -> bool {
    let answer = node.send(&request, &Variables::new(), ANSWER_WITHIN).await;
    let result = match answer {
        Ok(answer) if answer.is_success => Ok(due.elapsed()),
        Ok(answer) => Err(format!("{} answered {answer}", node.node())),
        Err(error) => Err(format!(
            "{}: {}",
            node.node(),
            readable::in_one_line(&error)
        )),
    };
    let is_success = result.is_ok();
    latencies.add(result);
    is_success
}
