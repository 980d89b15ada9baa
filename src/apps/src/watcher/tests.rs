//! Waits and guards on a node that changes its answers.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::TcpListener,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
};

use futures::future::join_all;
use trellis_domain::{Endpoint, NodeInventory, NodeSighting, Origin};
use trellis_observation::{ObservationRuntime, ObservedSource, StaticSources};

use super::*;
use crate::{FileApp, Request, client::NodeClient};

/// A node that answers request number `n` with `status(n)`, and its request counter.
fn serve(status: fn(usize) -> u16) -> (NodeClient, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(stream.try_clone().unwrap()).lines();
            while lines
                .next()
                .is_some_and(|line| line.is_ok_and(|line| !line.is_empty()))
            {}
            let status = status(count.fetch_add(1, Ordering::Relaxed) + 1);
            let _ = write!(
                stream,
                "HTTP/1.1 {status} Fine\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
            );
        }
    });
    let listed_in = "test".to_owned();
    let mut sighting = NodeSighting::new("A".parse().unwrap(), Origin::External { listed_in });
    let endpoint = Endpoint::new("http".parse().unwrap(), &url).unwrap();
    sighting.endpoints.insert(endpoint);
    let mut inventory = NodeInventory::default();
    inventory.merge([sighting]).unwrap();
    let app = FileApp::without_file("app".parse().unwrap());
    let node = inventory.nodes().next().unwrap();
    (app.client(node), requests)
}

fn watch(client: NodeClient) -> (Watcher, ObservationRuntime<ValuesObserver>) {
    let observer = ValuesObserver::default();
    let sources = StaticSources::new([ObservedSource::new("A", client)]);
    let config = ValuesObserver::config().with_interval(Duration::from_millis(5));
    let runtime = ObservationRuntime::start(observer.clone(), sources, config);
    (Watcher::new(observer, runtime.handle()), runtime)
}

fn answers(status: i32) -> Claim {
    let request = Request::parse("GET /").unwrap();
    Claim::answers(
        "every node".parse().unwrap(),
        request,
        crate::Variables::new(),
        Some(status),
        1,
    )
}

#[tokio::test]
async fn requests_do_not_grow_with_the_number_of_waits() {
    for count in [1, 10, 100] {
        let (client, requests) = serve(|number| if number < 10 { 503 } else { 200 });
        let (watcher, runtime) = watch(client);
        let waits = (0..count).map(|_| async {
            let mut claim = answers(200);
            let waited = watcher.wait_until(&mut claim, Duration::from_mins(1));
            waited.await.unwrap();
        });
        join_all(waits).await;
        runtime.shutdown().await;
        let polls = watcher.handle.latest().unwrap().cycle;
        let requests = u64::try_from(requests.load(Ordering::Relaxed)).unwrap();
        // The last poll may have been cancelled.
        assert!(
            requests <= polls + 1,
            "{requests} requests in {polls} polls for {count} waits"
        );
    }
}

#[tokio::test]
async fn one_false_poll_is_a_breach() {
    let (client, _) = serve(|number| if number == 5 { 503 } else { 200 });
    let (watcher, runtime) = watch(client);
    let mut guard = watcher.guard(answers(200));
    let breach = guard.breached().await.to_string();
    assert!(
        breach.contains("every node to answer GET / with 200"),
        "{breach}"
    );
    assert!(breach.contains("GET / is 503"), "{breach}");
    drop(guard);
    let mut later = watcher.guard(answers(200));
    later.hold(Duration::ZERO, false).await.unwrap();
    runtime.shutdown().await;
}
