//! The page on the history of runs: facts of an application.

use serde_json::json;
use trellis::{
    Cluster,
    observation::{ObservationHandle, Observer},
};
use trellis_report::Fact;

#[derive(Debug, Clone, PartialEq)]
struct Queue {
    length: usize,
}

fn record<O: Observer<Snapshot = Queue>>(cluster: &Cluster, observation: ObservationHandle<O>) {
    cluster.record(&observation, |snapshot, events| {
        vec![Fact::new(
            "queue",
            None,
            json!({ "length": snapshot.length }),
        )]
    });
}
