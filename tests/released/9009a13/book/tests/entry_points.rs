//! Entry points of 9009a13 that the examples do not reach.

use std::{
    cell::RefCell,
    fs,
    process::ExitCode,
    rc::Rc,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use trellis::{
    AttachProvider, DynError, Harness, LocalConfig, LocalDeployer, StaticProvider, SuiteApp,
    domain::Credential,
    observation::{
        Cursor, ObservationConfig, ObservationRuntime, ObservedSource, Observer, PollFailure,
        StaticSources, poll_sources,
    },
};

const WITHIN: Duration = Duration::from_secs(30);

/// Parses its sources as numbers, and counts its polls.
#[derive(Default)]
struct Numbers(AtomicU64);

#[async_trait]
impl Observer for Numbers {
    type Source = String;
    type State = u64;
    type Snapshot = u64;
    type Event = u64;

    async fn init(&self, _: &[ObservedSource<String>]) -> Result<u64, DynError> {
        Ok(0)
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<String>],
        polls: &mut u64,
    ) -> Result<Vec<u64>, PollFailure<u64>> {
        let parse = |text: String| std::future::ready(text.parse::<u8>());
        poll_sources(sources, 2, WITHIN, parse).await;
        *polls = self.0.fetch_add(1, Ordering::Relaxed) + 1;
        Ok(vec![*polls])
    }

    fn snapshot(&self, polls: &u64) -> u64 {
        *polls
    }
}

/// An observation after its first poll, which polls again only on request.
async fn observation() -> ObservationRuntime<Numbers> {
    let sources = [("good", "12"), ("bad", "many")];
    let sources = sources.map(|(name, text)| ObservedSource::new(name, text.to_owned()));
    let config = ObservationConfig::default().with_interval(Duration::from_hours(1));
    let sources = StaticSources::new(sources.to_vec());
    let runtime = ObservationRuntime::start(Numbers::default(), sources, config);
    runtime.handle().wait_until(WITHIN, |_| true).await.unwrap();
    runtime
}

#[tokio::test]
async fn wait_fresh_ignores_snapshots_from_before_the_mark() {
    let runtime = observation().await;
    let handle = runtime.handle();
    let mark = handle.mark();
    let stale = handle.wait_fresh("a poll", mark, Duration::ZERO, |_| true);
    assert_eq!(stale.await.unwrap_err().last.unwrap().snapshot, 1);
    handle.refresh().await.unwrap();
    let fresh = handle.wait_fresh("a poll", mark, WITHIN, |_| true).await;
    assert_eq!(fresh.unwrap().snapshot, 2);
}

#[tokio::test]
async fn next_after_returns_each_event_once() {
    let runtime = observation().await;
    let handle = runtime.handle();
    let first = handle.next_after(Cursor::START).await.unwrap();
    let (second, _) = tokio::join!(handle.next_after(first.next), handle.refresh());
    let second = second.unwrap();
    assert!(first.events().eq(&[1]) && second.events().eq(&[2]));
    runtime.shutdown().await;
    assert!(handle.status().is_stopped());
    assert!(handle.next_after(second.next).await.is_none());
}

#[tokio::test]
async fn sources_health_counts_the_failures_of_each_source() {
    let runtime = observation().await;
    runtime.handle().refresh().await.unwrap();
    let [good, bad] = runtime.handle().sources_health().try_into().unwrap();
    assert_eq!((&*good.name, good.is_failing()), ("good", false));
    assert!(good.last_ok.is_some() && bad.last_ok.is_none());
    assert_eq!((&*bad.name, bad.consecutive_failures), ("bad", 2));
    assert!(bad.last_error.unwrap().message.contains("invalid digit"));
}

#[tokio::test]
async fn a_static_provider_gets_variables_from_its_function() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("listing.yaml");
    let text = "nodes: [{ name: A, url: 'http://127.0.0.1:1' }]\n\
        credential: { bearer: { token_env: NOT_IN_THE_PROCESS } }";
    fs::write(&file, text).unwrap();
    let file = file.to_str().unwrap();
    let provider = StaticProvider::new(|name| Some(format!("value of {name}")));
    let found = provider.discover(file).await.unwrap();
    let Some(Credential::Bearer(token)) = &found.nodes[0].credential else {
        panic!("the node has no token");
    };
    assert_eq!(token.expose(), "value of NOT_IN_THE_PROCESS");
    assert!(StaticProvider.discover(file).await.is_err());
}

#[test]
fn the_default_deployer_ranks_below_the_command_line() {
    let folder = tempfile::tempdir().unwrap();
    let feature = "Feature: F\nScenario: S\nGiven a cluster of 1 node\n";
    fs::write(folder.path().join("a.feature"), feature).unwrap();
    for (options, expected) in [(&[][..], "second"), (&["--on=first"], "first")] {
        let chosen = Rc::new(RefCell::new(Vec::new()));
        let mut harness = Harness::new(folder.path())
            .app(SuiteApp::new(openraft_kv::OpenRaftKv::new("true")))
            .default_deployer("second");
        for name in ["first", "second"] {
            let chosen = Rc::clone(&chosen);
            // Since e283cb3, a closure can rely on its return type like this.
            harness = harness.deployer(name, move |_| {
                chosen.borrow_mut().push(name);
                Arc::new(LocalDeployer::new(LocalConfig::default())) as _
            });
        }
        let arguments = ["suite", "--dry-run"].iter().chain(options);
        assert_eq!(
            harness.run_with(arguments.map(Into::into)),
            ExitCode::SUCCESS
        );
        assert_eq!(*chosen.borrow(), [expected]);
    }
}
