//! The rate of a node compared with a consumer that only receives: behind a full stream, and while events are published as fast as the server takes them.
//!
//! `cargo bench -p projection --bench consumption --profile dist`, which is the profile of the image. Ratios within one run mean something; rates of a shared machine do not.
//! `PROJECTION_BENCH_EVENTS` sets how many events there are.

#[path = "../tests/projection/group.rs"]
mod group;
#[path = "../tests/projection/nats.rs"]
mod nats;

use std::{
    env,
    time::{Duration, Instant},
};

use async_nats::jetstream::{
    Context,
    consumer::{DeliverPolicy, pull::OrderedConfig},
    stream::RetentionPolicy,
};
use futures::{StreamExt, future::join};
use group::Group;
use nats::{STREAM, subject};
use rustix::time::{ClockId, clock_gettime};

/// As in the binary.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The median of these rounds counts.
const ROUNDS: usize = 9;
const ACCOUNTS: u64 = 20_000;
const MANIFEST: &str = "projections:
- view_type: account
  program:
    language: dag/v1
    key: {event: aggregate_id}
    view:
      object:
        balance: {add: [{coalesce: [{view: balance}, 0]}, {event: payload.amount}]}
        count: {add: [{coalesce: [{view: count}, 0]}, 1]}
        last: {event: payload.reference}
";

/// An event of one of many accounts, which come at random.
fn event(number: u64) -> String {
    let account = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) % ACCOUNTS;
    let amount = number % 1_000;
    format!(
        r#"{{"tenant_id":"","aggregate_id":"account-{account:08}","aggregate_type":"account","event_type":"Deposited","payload":{{"amount":{amount},"currency":"EUR","reference":"transfer-{number:012}"}},"timestamp":"2026-01-01T00:00:00.000Z","event_id":"event-{number:016}","correlation_id":"request-{number:012}","schema_version":1}}"#
    )
}

async fn publish(context: &Context, events: u64) {
    let mut sent = Vec::new();
    for number in 1..=events {
        let publishing = context.publish(subject('x'), event(number).into());
        sent.push(publishing.await.expect("published"));
        if sent.len() == 1_000 || number == events {
            for one in sent.drain(..) {
                one.await.expect("acknowledged");
            }
        }
    }
}

/// The CPU time of this process so far.
fn cpu() -> Duration {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(
        used.tv_sec.try_into().unwrap_or_default(),
        used.tv_nsec.try_into().unwrap_or_default(),
    )
}

/// Receives all events, and does nothing with them.
async fn receive(context: &Context, events: u64) {
    let stream = context.get_stream(&*STREAM).await.expect("the stream");
    let config = OrderedConfig {
        deliver_policy: DeliverPolicy::All,
        ..OrderedConfig::default()
    };
    let consumer = stream.create_consumer(config).await.expect("a consumer");
    let mut messages = consumer.messages().await.expect("messages");
    for _ in 0..events {
        messages.next().await.expect("a message").expect("in order");
    }
}

/// Folds all events into views, and commits them.
async fn fold(group: &Group, events: u64) {
    let name = format!("node-{}", fastrand::u32(..));
    let mut settings = group::read(&group.settings(&name, ""));
    settings.group.clone_from(&name);
    let node = group::start_with(&settings).await;
    group::until(&node, |status| status.has_reached(events)).await;
    group::stop(node).await;
}

struct Round {
    seconds: f64,
    cpu_us: f64,
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
async fn measure<T>(events: u64, work: impl Future<Output = T>) -> Round {
    let (begun, before) = (Instant::now(), cpu());
    Box::pin(work).await;
    Round {
        seconds: begun.elapsed().as_secs_f64(),
        cpu_us: cpu().saturating_sub(before).as_secs_f64() * 1e6 / events as f64,
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn print_median(name: &str, events: u64, mut rounds: Vec<Round>) {
    rounds.sort_by(|a, b| a.seconds.total_cmp(&b.seconds));
    let Round { seconds, cpu_us } = rounds[rounds.len() / 2];
    let rate = events as f64 / seconds;
    println!("  {name:28} {rate:>9.0}/s  {cpu_us:>6.2} us CPU");
}

/// Adjacent rounds are compared, because the speed of a shared machine changes.
fn median_ratio(raw: &[Round], node: &[Round]) -> f64 {
    let pairs = raw.iter().zip(node);
    let mut ratios: Vec<_> = pairs
        .map(|(raw, node)| raw.seconds / node.seconds)
        .collect();
    ratios.sort_by(f64::total_cmp);
    ratios[ratios.len() / 2]
}

#[tokio::main]
async fn main() {
    if !env::args().any(|argument| argument == "--bench") {
        return;
    }
    let events = env::var("PROJECTION_BENCH_EVENTS").ok();
    let events = events.and_then(|text| text.parse().ok()).unwrap_or(200_000);
    let Some(group) = Group::new().await else {
        return;
    };
    std::fs::write(group.path("manifest.yaml"), MANIFEST).expect("a file");
    publish(&group.context, events).await;
    let (mut raw, mut node) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        raw.push(measure(events, receive(&group.context, events)).await);
        node.push(measure(events, fold(&group, events)).await);
    }
    println!("{events} events of {} bytes", event(1).len());
    let ratio = median_ratio(&raw, &node);
    print_median("received only", events, raw);
    print_median("node, catching up", events, node);
    println!("  catch-up: {ratio:.2} (goal 0.65)");

    let (mut raw, mut node) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        group.nats.stream(RetentionPolicy::Limits).await;
        let publishing = publish(&group.context, events);
        let receiving = Box::pin(receive(&group.context, events));
        raw.push(measure(events, join(Box::pin(publishing), receiving)).await);
        group.nats.stream(RetentionPolicy::Limits).await;
        let publishing = publish(&group.context, events);
        let folding = Box::pin(fold(&group, events));
        node.push(measure(events, join(Box::pin(publishing), folding)).await);
    }
    let ratio = median_ratio(&raw, &node);
    print_median("published and received", events, raw);
    print_median("published and folded", events, node);
    println!("  live: {ratio:.2} (goal 0.50)");
}
