//! Released phrases keep their topics, their effects, and the applications that accept them.
//!
//! All properties come from `trellis steps` and the public check, so the product may derive them in any way.

#[path = "properties/checker.rs"]
mod checker;
#[path = "properties/effects.rs"]
mod effects;

use std::collections::{BTreeMap, BTreeSet};

use test_support::trellis_command::TrellisCommand;
use trellis::{AppFile, FileApp, systems::Starter};

use self::checker::{CLUSTER, Checker};
use crate::{TRELLIS, V0_1_0, V0_1_1, V0_1_2, V0_1_3, read, sample_of};

/// Effects that were wrong in the release, and that the changelog names.
const CORRECTED: [(&str, &str); 1] = [
    // It never read the limit of `nodes may be silent for`.
    ("for {duration}, no node logs {string}", "is an invariant"),
];

/// Effects that the release missed. They only decide whether the check accepts a second cluster, and it now agrees with the run.
const MISSED: [(&str, &str); 3] = [
    (
        "I restart {node} with user config override {string} as {string}",
        "starts NODE_1 again",
    ),
    ("the next new leader {crash}", "stops NODE_1"),
    (
        "the next new leader {crash} within {duration}",
        "stops NODE_1",
    ),
];

/// Phrases that `nodes may be silent for` has applied to since the release.
const LATER_INVARIANTS: [&str; 4] = [
    "the configured genesis time has not passed for {int} seconds",
    "transaction {string} is not included in {duration}",
    "transaction {string} is not included for {int} blocks in {duration}",
    "transaction {string} remains not pending in mempool of all nodes for {int} blocks in {duration}",
];

/// Applications whose kinds do not differ, and the phrases that passed on them without upgrading anything.
const IDLE_UPGRADES: ([&str; 2], [&str; 2]) = (
    ["devchain", "logos-rehearsal"],
    [
        "I restart {node} as {node_kind}",
        "I restart all nodes one after the other as {node_kind}",
    ],
);

/// Shipped applications, each with a phrase that it has supported since the release.
const LATER_SUPPORT: [(&str, &str); 2] = [
    ("etcd", "I add {node} to the voters"),
    (
        "logos-rehearsal",
        "the first {int} nodes are declared as blend providers",
    ),
];

/// Applications without wallets, and the claims about transactions that they have supported since the release.
const WITHOUT_WALLETS: [(&[&str], &[&str]); 2] = [
    (
        &["cometbft", "ethereum", "logos", "substrate"],
        &[
            "all transactions with prefix {string} are finalized on {node} in {duration}",
            "transaction {string} is included on {node} in {duration}",
            "transaction {string} is not included for {int} blocks in {duration}",
            "transaction {string} is not included in {duration}",
        ],
    ),
    (
        &["logos"],
        &[
            "transaction {string} is not pending in mempool of all nodes in {duration}",
            "transaction {string} is pending in mempool of nodes in {duration}:",
            "transaction {string} remains not pending in mempool of all nodes for {int} blocks in {duration}",
        ],
    ),
];

/// Applications without wallets, and the phrases that they now accept after a step has named a transaction.
const AFTER_NAMING: ([&str; 4], [&str; 2]) = (
    ["cometbft", "ethereum", "logos", "substrate"],
    [
        "every node has every final transaction within {duration}",
        "{count} more transaction(s) is/are final within {duration}",
    ],
);

/// Phrases that say nearly the same as another one, which is listed in their place.
const UNLISTED: [&str; 4] = [
    "the clients work for {duration}",
    "a leader is agreed on within {duration}",
    "a linearizable read of every acknowledged key gives its value",
    "wallet {string} has exactly {int} outputs and {int} LGO in {duration}",
];

/// Phrases that the release listed for other applications than those that accept them, with their topic.
const MISLISTED: ([&str; 4], &str) = (
    [
        "I cut the power of all nodes with {outcome}",
        "the next new leader {crash}",
        "the next new leader {crash} within {duration}",
        "{node} {crash} when it next logs {string} within {duration}",
    ],
    "Network and disk faults",
);

/// A line of `phrases.tsv`, whose header explains the columns.
struct Row {
    phrase: String,
    step: String,
    topic: String,
    marks: Vec<char>,
    effects: BTreeSet<String>,
}

#[test]
fn phrases_are_listed_under_their_topics_for_the_same_applications() {
    let (apps, rows) = table();
    let trellis = project(&apps);
    let mut changes = Vec::new();
    for (column, app) in apps.iter().enumerate() {
        let topics = topics(&trellis.ok(&["steps", "--app", app]));
        for row in rows.iter().filter(|it| !UNLISTED.contains(&&*it.phrase)) {
            let is_listed = matches!(row.marks[column], '+' | 'l')
                || has_later_support(app, &row.phrase)
                || AFTER_NAMING.0.contains(&app.as_str()) && AFTER_NAMING.1.contains(&&*row.phrase);
            let released = if MISLISTED.0.contains(&&*row.phrase) {
                matches!(row.marks[column], '+' | 'a').then_some(MISLISTED.1)
            } else {
                is_listed.then_some(&*row.topic)
            };
            let today = topics.get(&row.phrase).map(String::as_str);
            if today != released {
                changes.push(format!("{}\t{app}\t{released:?}\t{today:?}", row.phrase));
            }
        }
    }
    assert_unchanged("topic", &changes);
}

#[test]
fn the_check_accepts_phrases_for_the_same_applications() {
    let (apps, rows) = table();
    let trellis = project(&apps);
    let mut registry = trellis::applications();
    registry.add_folder(&trellis.path("apps"));
    let problems = |checker: &Checker, row: &Row| checker.problems(&[CLUSTER, &row.step]);
    let universal = Checker::universal();
    let common: Vec<_> = rows.iter().map(|row| problems(&universal, row)).collect();
    let mut changes = Vec::new();
    for (column, app) in apps.iter().enumerate() {
        let mut found = registry.find(app).unwrap();
        if app == "logos-rehearsal" {
            // The check runs its program to write a configuration, and this program is not the command.
            let mut file = AppFile::clone(found.file.unwrap().file());
            file.program = Some(TRELLIS.into());
            found = registry.resolve(FileApp::new(file).into()).unwrap();
        }
        let checker = Checker::of(found);
        for (row, common) in rows.iter().zip(&common) {
            let is_idle = IDLE_UPGRADES.0.contains(&app.as_str())
                && IDLE_UPGRADES.1.contains(&row.phrase.as_str());
            let released = matches!(row.marks[column], '+' | 'a') && !is_idle
                || has_later_support(app, &row.phrase);
            let today = problems(&checker, row).is_subset(common);
            if today != released {
                changes.push(format!("{}\t{app}\t{released}\t{today}", row.phrase));
            }
        }
    }
    assert_unchanged("acceptance", &changes);
}

#[test]
fn phrases_have_the_same_effects() {
    let probes = effects::Probes::new();
    let mut changes = Vec::new();
    for row in table().1.into_iter().filter(|row| row.phrase != REPLACED) {
        let (mut released, mut today) = (row.effects, probes.effects_of(&row.step));
        today.retain(|effect| !released.contains(&format!("{effect}?")));
        released.retain(|effect| !effect.ends_with('?'));
        released.retain(|effect| !CORRECTED.contains(&(row.phrase.as_str(), effect.as_str())));
        today.retain(|effect| !MISSED.contains(&(row.phrase.as_str(), effect.as_str())));
        if LATER_INVARIANTS.contains(&row.phrase.as_str()) {
            released.insert("is an invariant".to_owned());
        }
        if today != released {
            changes.push(format!("{}\t{released:?}\t{today:?}", row.phrase));
        }
    }
    assert_unchanged("effects", &changes);
}

/// The shipped phrase whose place [`own_step`] takes in this program.
pub(crate) const REPLACED: &str = "I kill all nodes";

/// A program for 0.1.0 had to define this phrase itself.
#[cucumber::when("I kill all nodes")]
fn own_step(_: &mut trellis::TrellisWorld) {}

#[test]
fn a_later_phrase_does_not_make_the_step_of_a_program_ambiguous() {
    let problems = Checker::universal().problems(&[CLUSTER, REPLACED]);
    assert_eq!(problems, BTreeSet::new());
}

fn has_later_support(app: &str, phrase: &str) -> bool {
    LATER_SUPPORT.contains(&(app, phrase))
        || WITHOUT_WALLETS
            .iter()
            .any(|(apps, phrases)| apps.contains(&app) && phrases.contains(&phrase))
}

#[track_caller]
fn assert_unchanged(property: &str, changes: &[String]) {
    assert!(
        changes.is_empty(),
        "each phrase with its {property} in the release, and today:\n{}",
        changes.join("\n")
    );
}

/// The applications, and the rows of all releases. A later table has only the added phrases.
fn table() -> (Vec<String>, Vec<Row>) {
    let (apps, mut rows) = table_of(V0_1_0);
    for release in [V0_1_1, V0_1_2, V0_1_3] {
        let (later_apps, added) = table_of(release);
        assert_eq!(apps, later_apps);
        rows.extend(added);
    }
    (apps, rows)
}

fn table_of(release: &str) -> (Vec<String>, Vec<Row>) {
    let text = read(&sample_of(release, "phrases.tsv"));
    let mut lines = text.lines().filter(|line| !line.starts_with('#'));
    let apps = lines.next().unwrap().split(' ').map(str::to_owned);
    let row = |line: &str| {
        let [phrase, step, topic, marks, effects] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("expected 5 columns: {line}")
        };
        let effects = effects.split(", ").filter(|effect| *effect != "none");
        Row {
            phrase: phrase.to_owned(),
            step: step.replace("\\n", "\n"),
            topic: topic.to_owned(),
            marks: marks.chars().collect(),
            effects: effects.map(str::to_owned).collect(),
        }
    };
    let rows: Vec<Row> = lines.map(row).collect();
    assert!(!rows.is_empty());
    (apps.collect(), rows)
}

/// A project with today's files of `trellis init`. That of `devchain` replaces the application that `trellis-command` registers.
fn project(apps: &[String]) -> TrellisCommand {
    let trellis = TrellisCommand::new(TRELLIS);
    let starters = apps.iter().filter_map(|app| Starter::find(app));
    for starter in starters.filter(|starter| starter.is_complete) {
        trellis.write(&format!("apps/{}.toml", starter.name), starter.file);
    }
    trellis
}

/// The heading of each phrase in the output of `trellis steps`.
fn topics(listing: &str) -> BTreeMap<String, String> {
    let (mut topics, mut heading) = (BTreeMap::new(), "");
    for line in listing.lines() {
        match line.strip_prefix("  ") {
            None => heading = line.trim_end_matches(':'),
            Some(example) if example.starts_with(' ') => {}
            Some(phrase) => drop(topics.insert(phrase.to_owned(), heading.to_owned())),
        }
    }
    topics
}
