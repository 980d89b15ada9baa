//! What people write when they do not know a phrase.

use trellis_harness::phrase::{Index, PhraseDoc};

use super::*;

/// Each with the phrase that it means.
const GUESSES: &str = r#"
    I crash the leader => I kill {node}
    I kill the primary => I kill {node}
    the partition heals => I heal the network
    the history is serializable => the transactions are {isolation}
    there is no write skew => the transactions are {isolation}
    there are no stale reads => the history is linearizable
    no message is skipped => the logs are consistent
    I wait for the cluster to recover => every node answers within {duration}
    all replicas have the same data => every node has every acknowledged write within {duration}
    4 producers publish messages => {count} client(s) keep sending to and polling {count} log(s)
    NODE_2 rejoins the cluster => I start {node}
    I wait 5 seconds => the cluster runs for {duration}
    a 3 node cluster => a cluster of {count} node(s)
    I freeze NODE_1 => I pause {node}
    I unfreeze NODE_1 => I resume {node}
    I split the network => I partition the network into:
    I disconnect NODE_2 => I isolate {node}
    I add 100 ms latency to NODE_1 => the links of {node} have {duration} delay
    I reboot NODE_1 => I restart {node}
    I shut down NODE_3 => I stop {node}
    I repair the network => I heal the network
    a leader is elected => the nodes agree on a leader within {duration}
    a new leader is elected within 10 seconds => another leader is agreed on within {duration}
    no data is lost => no acknowledged write is lost
    NODE_1 drops 10 % of packets => the links of {node} lose {percent} of packets
    the disk of NODE_1 is full => I fill the disk of {node}
    I corrupt the data of NODE_1 => I flip a bit in {string} of {node}
    NODE_1 loses power => I cut the power of {node}
    I skew the clock of NODE_1 by 5 seconds => the clock of {node} is {duration} ahead
    I remove NODE_3 from the cluster => I remove {node} from the voters
    I add a member => I add {node} to the voters
    the log of NODE_1 contains "ready" => {nodes} has/have logged {string}
    I execute "ls" on NODE_1 => I run {string} on {node}
    I call GET /health on NODE_1 => I send {request} to {node}
    the response contains "ok" => the answer contains {string}
    the status code is 404 => I send {request} to {node}, expecting {status_code}
    NODE_1 is up => {node} is running
    NODE_1 is down => {node} is stopped
    I take a backup of NODE_1 => I create a snapshot {string} of {node}
    I throttle the bandwidth of NODE_1 to 1 Mbit/s => the links of {node} carry at most {rate}
    I do a rolling restart => I restart {node_list} one after the other
    I upgrade NODE_1 to "new" => I restart {node} as {node_kind}
    I put "a" into key "k" => I write {string} to key {string}
    I generate load of 100 requests per second => I keep sending {request} {count} times a second
    the p99 latency is below 50 ms => the slowest of {percent} of answers took less than {duration}
    I cause chaos for 1 minute => I inject random {faults} for {duration}
    NODE_2 is in sync with the leader => {node} has caught up within {duration}
    all nodes have the same status/height => the nodes agree on {value} within {duration}
    I sleep for 2 seconds => the cluster runs for {duration}
    the balance of wallet "ALICE" is 100 LGO => wallet {string} has {amount} LGO in {duration}"#;

fn guesses() -> impl Iterator<Item = (&'static str, &'static str)> {
    GUESSES
        .lines()
        .filter_map(|it| it.trim().split_once(" => "))
}

fn index() -> Index<'static> {
    Index::of(
        shipped()
            .filter(|it| it.is_listed())
            .map(|it| &*it.expression),
    )
}

#[test]
fn nine_of_ten_guesses_find_their_phrase_among_the_first_three() {
    let index = index();
    let found = guesses().map(|(guess, meant)| (guess, meant, index.search(guess)));
    let missed = found.filter(|(_, meant, found)| !found.iter().take(3).any(|it| it == meant));
    let missed: Vec<_> = missed
        .map(|(guess, _, found)| (guess, found.first().copied()))
        .collect();
    println!("missed: {missed:#?}");
    assert_eq!(guesses().count(), 50);
    assert!(missed.len() <= 4);
}

#[test]
fn a_suggestion_has_the_meant_phrase_or_there_is_none() {
    let index = index();
    let unknown = ["I skip NODE_1", "I bake 3 cakes", "NODE_1 is happy"].map(|it| (it, ""));
    let suggested = guesses()
        .chain(unknown)
        .map(|(guess, meant)| (guess, meant, index.suggest(guess)));
    let (none, some): (Vec<_>, Vec<_>) = suggested.partition(|(.., it)| it.is_empty());
    let misleading: Vec<_> = some
        .iter()
        .filter(|(_, meant, it)| !it.contains(meant))
        .collect();
    assert!(misleading.is_empty(), "{misleading:#?}");
    assert!(some.len() >= 45, "{none:#?}");
}

#[test]
fn every_shipped_phrase_has_a_meaning() {
    let lacking = shipped().filter(|it| PhraseDoc::of(&it.expression).is_none());
    assert_eq!(
        lacking.map(|it| &it.expression).collect::<Vec<_>>(),
        [""; 0]
    );
}

#[test]
fn arguments_may_be_written_in_other_ways() {
    for (guess, meant) in [
        ("I freeze node 2 for 5s", "I pause {node}"),
        (
            "a healthy 3-node cluster is running",
            "a cluster of {count} node(s)",
        ),
    ] {
        assert!(index().suggest(guess).contains(&meant), "{guess}");
    }
}
