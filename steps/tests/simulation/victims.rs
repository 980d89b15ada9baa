//! The steps that let the disk of one node decide.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use crate::{
    play::{Verdict, play},
    shared_store::{CLIENT, Store},
};

#[test]
fn they_add_no_second_writer_to_a_scenario_with_one() {
    let steps = "Given a cluster of 3 nodes
        And I keep writing
        When I choose NODE_1 as the victim
        And I kill nodes until every majority needs the victim
        And I start the stopped nodes
        Then no acknowledged write is lost";
    let values = Arc::new(Mutex::new(BTreeSet::new()));
    let written = Arc::clone(&values);
    let mut store = Store::default();
    let outcome = play(steps, CLIENT, move |request| {
        if request.path.starts_with("/write/key") {
            written.lock().unwrap().insert(request.path.clone());
        }
        store.respond(request)
    });
    assert_eq!(outcome.verdict, Verdict::Pass, "{}", outcome.message);
    let mut values = values.lock().unwrap();
    assert!(values.len() >= 3, "{values:?}");
    // The background writer derives each value from its key.
    values.retain(|it| !it.contains("/value%20of%20key"));
    assert!(values.is_empty(), "{values:?}");
}
