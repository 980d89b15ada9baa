//! Exports the spans and metrics of a run by OTLP over HTTP.

use std::{env, fmt::Display, mem, path::Path, sync::Arc, time::Duration};

use opentelemetry::{
    KeyValue,
    metrics::{Meter, MeterProvider as _},
};
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{
    MetricExporter, SpanExporter, WithExportConfig as _, WithHttpConfig as _,
};
use opentelemetry_sdk::{
    Resource,
    metrics::{PeriodicReader, SdkMeterProvider},
    trace::SpanExporter as _,
};
use parking_lot::Mutex;
use readable::NodeUrl;
use tokio::{runtime::Handle, task::spawn_blocking};
use trellis_macros::async_trait;
use trellis_report::{ClusterEvent, Event, EventReader};
use url::Url;

use crate::{INTERVAL, PublishError, spans::Spans};

const METRICS_EVERY: Duration = Duration::from_secs(5);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const ANSWER_BYTES_MAX: usize = 1 << 20;
/// The maximum number of spans in one request.
const SPANS_MAX: usize = 512;

const TRACES: &str = "/v1/traces";
const METRICS: &str = "/v1/metrics";
const GRPC_PORT: u16 = 4317;

/// Exports the run in `folder` to the receiver at `url`, and returns after the last event of the run.
///
/// A `url` that ends with the path of traces or of metrics gets only these. With `OTEL_SDK_DISABLED=true`, nothing is exported.
///
/// # Errors
/// A receiver that rejects data, or events that cannot be read.
pub async fn export(url: &Url, folder: &Path) -> Result<(), PublishError> {
    if env::var("OTEL_SDK_DISABLED").is_ok_and(|it| it.eq_ignore_ascii_case("true")) {
        return Ok(());
    }
    let advice = match url.port() {
        Some(GRPC_PORT) => "; port 4317 is usually for gRPC, and 4318 for HTTP",
        _ => "",
    };
    let (url, only) = split_signal(url);
    let (url, events) = (NodeUrl::from(url), EventReader::open(folder)?);
    let shown = url.to_string();
    let failed = |error: &dyn Display| PublishError::Export {
        url: shown.clone(),
        reason: format!("{error}{advice}"),
    };
    // The exporters block their thread between retries.
    let exported = spawn_blocking(move || follow(url, only, events)).await;
    exported
        .map_err(|error| failed(&error))?
        .map_err(|error| failed(&error))
}

/// The address of the receiver, and the path of the signal that `url` names.
fn split_signal(url: &Url) -> (Url, Option<&'static str>) {
    let (mut base, path) = (url.clone(), url.path().trim_end_matches('/'));
    let signal = [TRACES, METRICS].into_iter().find(|it| path.ends_with(it));
    if let Some(signal) = signal {
        base.set_path(&path[..path.len() - signal.len()]);
    }
    (base, signal)
}

/// The service is `trellis`, unless the standard variables name one.
fn resource() -> Resource {
    let detected = Resource::builder().build();
    let name = detected.get(&"service.name".into());
    if name.is_some_and(|name| !name.as_str().starts_with("unknown_service")) {
        return detected;
    }
    Resource::builder().with_service_name("trellis").build()
}

fn follow(url: NodeUrl, only: Option<&str>, mut events: EventReader) -> Result<(), HttpError> {
    let runtime = Handle::current();
    let client = Client {
        url,
        http: node_http::client(),
        runtime: runtime.clone(),
        refusal: Arc::default(),
    };
    let resource = resource();
    let mut traces = SpanExporter::builder()
        .with_http()
        .with_endpoint(TRACES)
        .with_http_client(client.clone())
        .build()?;
    traces.set_resource(&resource);
    let metrics = MetricExporter::builder()
        .with_http()
        .with_endpoint(METRICS)
        .with_http_client(client.clone())
        .build()?;
    let mut provider = SdkMeterProvider::builder().with_resource(resource);
    if only != Some(TRACES) {
        let reader = PeriodicReader::builder(metrics).with_interval(METRICS_EVERY);
        provider = provider.with_reader(reader.build());
    }
    let metrics = provider.build();
    let (meter, mut spans, mut batch) = (metrics.meter("trellis"), Spans::new(), Vec::new());
    loop {
        let event = events.next_event()?;
        if let Some(event) = &event {
            let ended = spans.apply(event);
            batch.extend(ended.into_iter().filter(|_| only != Some(METRICS)));
            measure(&meter, &event.event, spans.attributes(event));
        }
        let is_last = matches!(&event, Some(it) if matches!(it.event, Event::RunFinished { .. }));
        if !batch.is_empty() && (is_last || event.is_none() || batch.len() >= SPANS_MAX) {
            runtime.block_on(traces.export(mem::take(&mut batch)))?;
        }
        if is_last {
            // The error of the SDK does not say why.
            let why = || client.refusal.lock().take();
            return metrics.shutdown().map_err(|error| match why() {
                Some(why) => {
                    format!("{why}; for a receiver of traces alone, end the address with {TRACES}")
                        .into()
                }
                None => error.into(),
            });
        }
        if event.is_none() {
            // As a task, so that it fails when the runtime shuts down.
            runtime.block_on(runtime.spawn(tokio::time::sleep(INTERVAL)))?;
        }
    }
}

fn measure(meter: &Meter, event: &Event, mut attributes: Vec<KeyValue>) {
    let counter = |name: &'static str| meter.u64_counter(name).build();
    match event {
        Event::AttemptFinished { status, .. } => {
            attributes.push(KeyValue::new("status", status.to_string()));
            counter("trellis.scenarios").add(1, &attributes);
        }
        Event::Cluster(ClusterEvent::Operation { operation, .. }) => {
            attributes.push(KeyValue::new("operation", operation.clone()));
            counter("trellis.operations").add(1, &attributes);
        }
        Event::Observed(fact) if fact.kind == "requests" => {
            let fields = fact.value.as_object().into_iter().flatten();
            for (name, value) in fields.filter(|(name, _)| *name != "attempt_us") {
                let gauge = meter.u64_gauge(format!("trellis.requests.{name}")).build();
                gauge.record(value.as_u64().unwrap_or_default(), &attributes);
            }
        }
        _ => {}
    }
}

/// The HTTP client of the exporters. They know only paths, so their errors cannot show a key in the address.
#[derive(Debug, Clone)]
struct Client {
    url: NodeUrl,
    http: reqwest::Client,
    /// Metrics are exported by a thread without a runtime.
    runtime: Handle,
    /// Why the last request that failed did so.
    refusal: Arc<Mutex<Option<String>>>,
}

#[async_trait]
impl HttpClient for Client {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let (head, body) = request.into_parts();
        let request = self.http.post(self.url.at(head.uri.path()).expose());
        let request = request
            .headers(head.headers)
            .body(body)
            .timeout(ANSWER_WITHIN);
        let sent = self.runtime.spawn(async {
            let response = request.send().await.map_err(node_http::HttpError::from)?;
            let head = Response::builder().status(response.status());
            Ok(head.body(node_http::body(response, ANSWER_BYTES_MAX).await?.into())?)
        });
        let answer: Result<Response<Bytes>, HttpError> = sent.await?;
        let why = match &answer {
            Ok(it) if it.status().is_success() => return answer,
            Ok(it) => format!("{} answered {}", head.uri.path(), it.status()),
            Err(error) => readable::in_one_line(&**error),
        };
        *self.refusal.lock() = Some(why);
        answer
    }
}
