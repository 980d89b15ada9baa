//! Changing lists of sources, and concurrent requests to them.

use std::{future::pending, time::Duration};

use tokio::time::{Instant, sleep};
use trellis_observation::{ObservedSource, SourcePollError, poll_sources};

use crate::support::{ChangingSources, LONG, Scripted, config};

#[tokio::test(start_paused = true)]
async fn joining_and_leaving_sources_show_in_the_next_cycle() {
    let sources = ChangingSources::default();
    let (_runtime, handle) = Scripted::quiet().start_with(sources.clone(), config());
    let none = handle.wait_until(LONG, |_| true).await.unwrap();
    assert!(none.sources.is_empty(), "an empty list is valid");
    assert!(handle.status().is_running());

    sources.set_names(&["NODE_1", "NODE_2"]);
    assert_eq!(
        handle.refresh().await.unwrap().sources,
        ["NODE_1", "NODE_2"]
    );
    sources.set_names(&["NODE_2", "NODE_3"]);
    let last = handle.refresh().await.unwrap();

    assert_eq!(last.sources, ["NODE_2", "NODE_3"]);
    assert_eq!(last.inits, 1, "the state is kept");
}

#[tokio::test(start_paused = true)]
async fn a_failed_listing_skips_the_cycle_and_keeps_the_snapshot() {
    let sources = ChangingSources::default();
    sources.set_names(&["NODE_1"]);
    let observer = Scripted::quiet();
    let (_runtime, handle) = observer.start_with(sources.clone(), config());
    handle.wait_until(LONG, |_| true).await.unwrap();

    let mut errors = Vec::new();
    for inject in [
        ChangingSources::set_error,
        ChangingSources::set_panic,
        ChangingSources::set_hang,
    ] {
        inject(&sources);
        let error = handle.refresh().await.unwrap_err();
        assert_eq!(error.last.unwrap().version, 1);
        errors.push(readable::in_one_line(error.failure.unwrap().as_ref()));
    }
    assert_eq!(errors[0], "listing the sources failed: connection refused");
    assert_eq!(errors[1], "listing the sources panicked: listing panics");
    assert_eq!(errors[2], "listing the sources did not end within 1s");

    sources.set_names(&["NODE_1"]);
    let back = handle.refresh().await.unwrap();
    assert_eq!((back.polls, back.inits), (2, 1));
    assert!(handle.status().is_running());
}

/// The reaction of a node to a request.
#[derive(Clone, Copy)]
enum Node {
    AnswerAfter(Duration),
    Refuse,
    Hang,
    Panic,
}

impl Node {
    async fn request(self) -> Result<u32, std::io::Error> {
        match self {
            Self::AnswerAfter(time) => sleep(time).await,
            Self::Refuse => return Err(std::io::ErrorKind::ConnectionRefused.into()),
            Self::Hang => pending().await,
            Self::Panic => panic!("bad answer"),
        }
        Ok(7)
    }
}

const QUICK: Node = Node::AnswerAfter(Duration::from_millis(10));

fn nodes(nodes: &[(&str, Node)]) -> Vec<ObservedSource<Node>> {
    let named = |(name, node): &(&str, Node)| ObservedSource::new(*name, *node);
    nodes.iter().map(named).collect()
}

#[tokio::test(start_paused = true)]
async fn a_slow_source_does_not_delay_the_others() {
    let sources = nodes(&[
        ("slow", Node::Hang),
        ("quick", QUICK),
        ("refusing", Node::Refuse),
    ]);
    let began = Instant::now();

    let polls = poll_sources(&sources, 8, Duration::from_secs(1), Node::request).await;

    assert_eq!(began.elapsed(), Duration::from_secs(1));
    let names: Vec<_> = polls.iter().map(|poll| poll.name.as_str()).collect();
    assert_eq!(
        names,
        ["slow", "quick", "refusing"],
        "in the order of the sources"
    );
    std::assert_matches!(polls[0].result, Err(SourcePollError::TimedOut { .. }));
    assert_eq!(*polls[1].result.as_ref().unwrap(), 7);
    let refused = polls[2].result.as_ref().unwrap_err();
    assert_eq!(
        readable::in_one_line(refused),
        "request failed: connection refused"
    );
}

#[tokio::test(start_paused = true)]
async fn concurrent_requests_are_limited() {
    let sources = nodes(&[
        ("a", QUICK),
        ("b", QUICK),
        ("c", QUICK),
        ("d", QUICK),
        ("e", QUICK),
    ]);
    let began = Instant::now();

    let polls = poll_sources(&sources, 2, Duration::from_millis(15), Node::request).await;

    assert_eq!(began.elapsed(), Duration::from_millis(30));
    assert!(
        polls.iter().all(|poll| poll.result.is_ok()),
        "each has its own deadline"
    );
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_a_request_fails_only_that_source() {
    let sources = nodes(&[("broken", Node::Panic), ("quick", QUICK)]);

    let polls = poll_sources(&sources, 8, Duration::from_secs(1), Node::request).await;

    let broken = polls[0].result.as_ref().unwrap_err();
    assert_eq!(broken.to_string(), "request panicked: bad answer");
    assert!(polls[1].result.is_ok());
}
