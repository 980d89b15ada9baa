//! Requests at a constant rate.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    fmt,
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::{FutureExt as _, future::select_ok};
use parking_lot::Mutex;
use tokio::{sync::watch, time::interval};
use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, NodeClient, RepeatedRequest};
use trellis_domain::{NodeName, VerdictKind};
use trellis_macros::async_trait;
use trellis_report::Fact;
use trellis_requests::{Request, ValueRef, template::check_functions};
use trellis_runtime::{Excuses, Symptom};
use trellis_settings::Limit;

use super::{
    aim::{Aim, Selector},
    delivery::{Delivery, Recovery},
    naming::Naming,
    sender::{Job, Mode, Remarks, Sender, Targets},
    sending::{Blame, probe},
    tally::{LoadOutcome, Tally},
    thread,
};
use crate::{
    Context, NodeValues, Plan, StepError, StepResult, Workload,
    latency::{Recent, micros},
    share::Share,
};

/// How often the measurements are checked for a complete second.
const RECORD_EVERY: Duration = Duration::from_millis(100);

const TAKEN_FOR_DATA: &str = "responses with an error beside their data counted as successes; if that is wrong, set `error` in the application file";

/// Sends a request to the running nodes that have its port, round-robin at a constant rate, whether or not earlier ones were answered.
///
/// It fails if more than half of its requests fail or cannot be sent. Failures that a fault explains do not count, and a [`Latency`](crate::Latency) can state a lower share.
/// It must also succeed in the end; after a fault, on each healthy node.
/// It also fails if the harness is too late for more than 5 % of them.
#[derive(Debug, Clone)]
pub struct Requests {
    per_second: u32,
    request: String,
    body: Option<String>,
    status: Option<i32>,
    to: Option<String>,
    headers: BTreeMap<String, String>,
    /// What a step has made of the request, its body and its headers.
    prepared: Option<Arc<Request>>,
    /// The value of each response that is the id of a transaction.
    transaction: Option<ValueRef>,
    /// Cancelled at the first success of this request.
    answered: CancellationToken,
    blame: Arc<Mutex<Blame>>,
    /// The fault during or just after which a step has started it.
    first_fault: Arc<OnceLock<String>>,
    /// Stops it before the other workloads.
    stop: Option<CancellationToken>,
    tally: Arc<Tally>,
}

impl Requests {
    /// `rate` requests a second, such as `GET /health`, or the name of a request in the file of the application.
    pub fn per_second(rate: u32, request: impl Into<String>) -> Self {
        Self {
            per_second: rate,
            request: request.into(),
            body: None,
            status: None,
            to: None,
            headers: BTreeMap::new(),
            prepared: None,
            transaction: None,
            answered: CancellationToken::new(),
            blame: Arc::new(Mutex::new(Blame::Of(VerdictKind::Violation))),
            first_fault: Arc::default(),
            stop: None,
            tally: Arc::default(),
        }
    }

    /// Sets the body; JSON, unless the file of the application sets another type.
    #[must_use]
    pub fn with_body(mut self, body: impl Into<String>) -> Self {
        self.body = Some(body.into());
        self
    }

    /// Takes only this status for a success, such as 404.
    #[must_use]
    pub fn expecting(mut self, status: i32) -> Self {
        self.status = Some(status);
        self
    }

    /// Sends it only to `nodes`: a name such as `NODE_1` or `DB`, or a kind, as in `every proxy node`.
    #[must_use]
    pub fn to(mut self, nodes: impl Into<String>) -> Self {
        self.to = Some(nodes.into());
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

    /// Like [`Workload::run`], for a caller that awaits [`Requests::answered`] and needs no complete summary.
    ///
    /// Requests that fail before the first success are tolerated. After the stop it waits only for the answers that its result depends on.
    ///
    /// # Errors
    /// An invalid rate or request, or too few successes.
    pub async fn run_in_background(&self, context: &Context) -> StepResult {
        if let Some(fault) = recent_fault(context) {
            self.first_fault.get_or_init(|| fault);
        }
        let sent = self.send(context, Mode::Background).await;
        sent.map_err(|error| self.excused(error))
    }

    /// Adds its requests to `outcome`, after it has stopped.
    #[doc(hidden)]
    pub fn add_to(&self, outcome: &mut LoadOutcome) {
        self.tally.add_to(outcome);
    }

    /// The failure if no request has succeeded. The request may be wrong, and a filter that was never true proves nothing.
    #[doc(hidden)]
    pub fn failure_without_success(&self, text: String) -> StepError {
        self.excused(StepError::of(self.blame().kind(), text))
    }

    /// Says that the responses have the id of a transaction at `value`.
    #[doc(hidden)]
    #[must_use]
    pub fn naming_transactions(mut self, value: ValueRef) -> Self {
        self.transaction = Some(value);
        self
    }

    /// Ends the requests when `stop` is cancelled, which must also happen when their context is stopped.
    #[doc(hidden)]
    #[must_use]
    pub fn stopped_by(mut self, stop: CancellationToken) -> Self {
        self.stop = Some(stop);
        self
    }

    /// Sends a request that a step has built, which may have cookies, a form and recorded values.
    #[doc(hidden)]
    #[must_use]
    pub fn with_prepared(mut self, request: Request) -> Self {
        self.prepared = Some(Arc::new(request));
        self
    }

    /// Load that has never worked blames no node if a fault was there before it.
    fn excused(&self, error: StepError) -> StepError {
        let is_blame = error.kind() == Some(VerdictKind::Violation);
        match self.first_fault.get() {
            Some(fault) if is_blame && !self.answered.is_cancelled() => StepError::inconclusive(
                format!("{error}\n  the {fault} may explain that; start the load before the fault"),
            ),
            _ => error,
        }
    }

    /// Records what it will mean if `request` gets no answer.
    fn prepare_for_silence(&self, context: &Context, request: &Request) {
        if !request.has_time_limit() {
            context.latencies().note_default_limit();
        }
        if request.is_websocket() {
            // No standard requires a reply, and the step may give up before the first request does.
            *self.blame.lock() = Blame::Of(VerdictKind::Inconclusive);
        }
    }

    async fn send(&self, context: &Context, mode: Mode) -> StepResult {
        let rate = self.checked_rate().map_err(StepError::mistake)?;
        let aim = self.aim().map_err(StepError::mistake)?;
        let values = aim.among(context.values());
        let request = self.parsed_request(values.file());
        let request = Arc::new(request.map_err(StepError::mistake)?);
        self.prepare_for_silence(context, &request);
        let selector = Selector::new(aim);
        let Some(any_client) = selector.targets(values, &request).into_iter().next() else {
            return Err(StepError::mistake(
                "no such node has this request and its port; send it to other nodes",
            ));
        };
        let stop = self.stop.as_ref().unwrap_or(&context.stop);
        let delivery = Arc::new(Delivery::begin(context).of_requests(stop, &self.tally));
        let connections = Arc::default();
        let find_targets = || -> Targets {
            let mut clients = selector.targets(values, &request);
            note_targets(context, &delivery, &clients);
            // A node that joins is in the inventory while its `init` still runs.
            clients.retain(|it| {
                let node = it.node();
                node.state.is_running() && (node.incarnation > 0 || !node.is_managed())
            });
            let targets = clients.into_iter().map(|client| {
                let node = context.latencies().index_of(client.node().name());
                let (request, connections) = (Arc::clone(&request), Arc::clone(&connections));
                let request = RepeatedRequest::new(client, request, connections);
                (node, request.into())
            });
            targets.collect()
        };
        let targets = watch::Sender::new(find_targets());
        let naming = self.transaction.clone().map(|value| {
            let chain = context.chain()?.clone();
            StepResult::Ok(Arc::new(Naming { value, chain }))
        });
        let naming = naming.transpose()?;
        let job = Job {
            per_second: rate,
            mode,
            targets: targets.subscribe(),
            latencies: context.latencies().clone(),
            delivery: Arc::clone(&delivery),
            stop: stop.clone(),
            end_of_all: context.stop.clone(),
            first_success: self.answered.clone(),
            blame: Arc::clone(&self.blame),
            naming: naming.clone(),
        };
        let sent = thread::run(Sender::run(job, context.cluster.timeline().add_load()));
        let recovery = |end_us: u64| {
            // The last request of each node was due in the last round.
            let round_us = micros(Duration::from_secs(find_targets().len() as u64) / rate) + 1;
            Recovery {
                // A lower share says that some nodes refuse by design.
                is_of_each_node: context.latencies().required() >= Share::HALF,
                ..Recovery::since(end_us.saturating_sub(round_us))
            }
        };
        let attempt = |node| {
            let targets = find_targets();
            let within = context.latencies().answer_within();
            probe_any(targets, node, within, &delivery, naming.as_deref())
        };
        let stopped = async {
            stop.cancelled().await;
            context.cluster.timeline().now_us()
        };
        let attended = delivery.attend(context, recovery, attempt);
        let ended = tokio::select! {
            never = assist(context, values, targets, &find_targets) => match never {},
            ended = async { tokio::try_join!(sent.map(Result::flatten), stopped.map(Ok), attended.map(Ok)) } => ended,
        };
        record(context, context.latencies().take_rest());
        let (judged, stopped_us, _attending) = ended?;
        if let Some(doubt) = any_client.misspelling_of_load(&request) {
            return Err(StepError::inconclusive(doubt));
        }
        self.report(context, judged?, any_client.took_error_for_data(&request));
        let confirmed = delivery
            .confirm(context, recovery(stopped_us), attempt)
            .await;
        confirmed.map_err(|error| {
            if error.kind() == Some(VerdictKind::Inconclusive) {
                return error;
            }
            let remedy = match mode {
                Mode::Background => "aim the load, as in `.. a second to every api node`, or write `requests may keep failing`",
                Mode::Workload => "aim the load with `to`, or expect a latency with a `percent` below 50",
            };
            error.with_text(format!(
                "{error}\n  if the system needs longer, set `failover_within`; if some nodes never answer by design, {remedy}"
            ))
        })
    }

    fn report(&self, context: &Context, remarks: Remarks, is_doubtful: bool) {
        let cluster = &context.cluster;
        let doubt = is_doubtful.then(|| TAKEN_FOR_DATA.to_owned());
        let shown = || doubt.iter().chain(&remarks.without_success);
        for note in remarks
            .skipped
            .iter()
            .chain(shown())
            .chain(&remarks.failures)
        {
            cluster.journal().note(format!("{self}: {note}"));
        }
        for note in shown() {
            cluster.progress().note(&format!("note: {self}: {note}"));
        }
    }

    fn aim(&self) -> Result<Aim, String> {
        self.to.as_deref().map_or(Ok(Aim::All), str::parse)
    }

    fn check(&self, plan: &Plan) -> Result<(), String> {
        match self.aim()? {
            // The plan does not have the file of a dependency.
            Aim::Node(name) if plan.dependencies.contains(&name) => return Ok(()),
            Aim::Kind(kind) => _ = plan.file.kind(&kind)?,
            Aim::Node(_) | Aim::All => {}
        }
        self.parsed_request(&plan.file).map(drop)
    }

    fn blame(&self) -> Blame {
        *self.blame.lock()
    }

    fn checked_rate(&self) -> Result<u32, String> {
        match self.per_second {
            0 => Err("it needs a rate".to_owned()),
            rate => Limit::RATE.check(rate).map_err(|error| error.to_string()),
        }
    }

    fn parsed_request(&self, file: &AppFile) -> Result<Request, String> {
        let texts = self.headers.values().chain(&self.body);
        for text in texts.chain([&self.request]) {
            check_functions(text)?;
        }
        let mut request = match &self.prepared {
            Some(request) => Request::clone(request),
            None => file.request(&self.request)?,
        };
        if let Some(status) = self.status {
            request = request.expecting(status);
        }
        if self.body.is_some() && request.has_params() {
            return Err("the parameters are given twice: after the method, and as the body".into());
        }
        let request = request.with_headers(self.headers.clone());
        Ok(match &self.body {
            Some(body) => request.with_body(body),
            None => request,
        })
    }
}

/// A fault that excuses failed requests, and is open or has ended within a failover.
fn recent_fault(context: &Context) -> Option<String> {
    let timeline = context.cluster.timeline();
    let now_us = timeline.now_us();
    let view = timeline.view();
    let since_us = now_us.saturating_sub(micros(Excuses(&view).failover()));
    let mut faults = view.during(since_us, now_us);
    let fault = faults.find(|it| Excuses::are_given_by(it, Symptom::Failure));
    fault.map(ToString::to_string)
}

/// Lets no verdict wait for a member that is not among the `targets`.
fn note_targets(context: &Context, delivery: &Delivery, targets: &[NodeClient]) {
    let inventory = context.cluster.inventory().snapshot();
    let members: Vec<_> = inventory.nodes().collect();
    let targets = targets.iter().map(|it| it.node().name().clone()).collect();
    context
        .latencies()
        .leave_out(&delivery.aim(&members, &targets));
}

/// Succeeds if a request to `node` does, or to any node if none is named.
async fn probe_any(
    targets: Targets,
    node: Option<NodeName>,
    within: Duration,
    delivery: &Delivery,
    naming: Option<&Naming>,
) -> StepResult {
    let mut probes = Vec::new();
    for (_, request) in targets {
        if (node.as_ref()).is_none_or(|node| node == request.client().node().name()) {
            probes.push(probe(request, within, delivery, naming).boxed());
        }
    }
    if probes.is_empty() {
        return Err(StepError::inconclusive("no node is running"));
    }
    select_ok(probes).await.map(drop)
}

/// Tells the sender of changes of the nodes, and records the requests of each second for the history of the run.
async fn assist(
    context: &Context,
    values: &NodeValues,
    targets: watch::Sender<Targets>,
    find_targets: impl Fn() -> Targets,
) -> Infallible {
    let mut inventory = values.cluster().inventory().watch();
    inventory.mark_changed();
    let mut records = interval(RECORD_EVERY);
    loop {
        tokio::select! {
            Ok(()) = inventory.changed() => drop(targets.send_replace(find_targets())),
            _ = records.tick() => record(context, context.latencies().take_recent()),
        }
    }
}

fn record(context: &Context, recent: Option<Recent>) {
    let Some(recent) = recent else { return };
    let slowest = context.latencies().take_slowest();
    let of_nodes = slowest.into_iter().map(|(node, latency)| {
        let value = serde_json::json!({ "slowest_us": micros(latency) });
        Fact::new("latency", Some(node.as_str()), value)
    });
    let facts = of_nodes.chain([Fact::new("requests", None, recent)]);
    // With its time, a second that equals the one before it is recorded too.
    context.cluster.journal().observe_timed(|| facts.collect());
}

impl fmt::Display for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let request = trellis_requests::data::fill_text(&self.request);
        write!(f, "{} times {request} a second", self.per_second)?;
        if let Some(nodes) = &self.to {
            write!(f, " to {nodes}")?;
        }
        self.status
            .map_or(Ok(()), |it| write!(f, ", expecting {it}"))
    }
}

#[async_trait]
impl Workload for Requests {
    fn plan(&self, plan: &mut Plan) {
        let request = self.check(plan);
        for problem in [self.checked_rate().err(), request.err()].iter().flatten() {
            plan.refuse(format!("{self}: {problem}"));
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        self.send(context, Mode::Workload).await
    }
}
