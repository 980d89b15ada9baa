//! Architecture rules as tests: dependencies between crates, file headers, and forbidden code in steps.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use cargo_metadata::{DependencyKind, MetadataCommand};

/// Every crate of the workspace, with the workspace crates that it may depend on.
///
/// A new dependency is an architectural decision; give the reason in the commit.
const ALLOWED: &[(&str, &[&str])] = &[
    ("readable", &[]),
    ("node-http", &[]),
    ("trellis-domain", &["readable"]),
    ("trellis-gherkin", &[]),
    ("cfgsync-core", &[]),
    (
        "cfgsync-runtime",
        &["cfgsync-core", "node-http", "readable"],
    ),
    ("trellis-observation", &["readable"]),
    ("projection", &["node-http", "readable"]),
    (
        "trellis-chain",
        &["node-http", "readable", "trellis-observation"],
    ),
    (
        "trellis-bootstrap",
        &["cfgsync-core", "readable", "trellis-domain"],
    ),
    (
        "trellis-apps",
        &[
            "node-http",
            "readable",
            "trellis-bootstrap",
            "trellis-domain",
            "trellis-observation",
            "trellis-settings",
        ],
    ),
    (
        "trellis-runtime",
        &[
            "trellis-bootstrap",
            "trellis-domain",
            "trellis-observation",
            "trellis-report",
        ],
    ),
    (
        "trellis-scenario",
        &[
            "node-http",
            "readable",
            "trellis-apps",
            "trellis-bootstrap",
            "trellis-chain",
            "trellis-domain",
            "trellis-observation",
            "trellis-report",
            "trellis-runtime",
            "trellis-settings",
        ],
    ),
    (
        "trellis-local",
        &["readable", "trellis-bootstrap", "trellis-domain"],
    ),
    (
        "trellis-docker",
        &["readable", "trellis-bootstrap", "trellis-domain"],
    ),
    // Its pods run images that are built from programs like those of containers.
    (
        "trellis-kubernetes",
        &[
            "readable",
            "trellis-bootstrap",
            "trellis-docker",
            "trellis-domain",
        ],
    ),
    // The tests of all deployers, so a composition root.
    (
        "deployer-contract",
        &[
            "trellis-bootstrap",
            "trellis-docker",
            "trellis-domain",
            "trellis-kubernetes",
            "trellis-local",
        ],
    ),
    (
        "trellis-static",
        &["trellis-bootstrap", "trellis-domain", "trellis-settings"],
    ),
    ("trellis-report", &["readable", "trellis-domain"]),
    ("trellis-settings", &["trellis-domain"]),
    (
        "trellis-manual",
        &[
            "node-http",
            "trellis-bootstrap",
            "trellis-domain",
            "trellis-report",
            "trellis-runtime",
            "trellis-settings",
        ],
    ),
    (
        "trellis-steps",
        &[
            "readable",
            "trellis-apps",
            "trellis-bootstrap",
            "trellis-chain",
            "trellis-domain",
            "trellis-gherkin",
            "trellis-observation",
            "trellis-report",
            "trellis-runtime",
            "trellis-scenario",
            "trellis-settings",
        ],
    ),
    (
        "trellis",
        &[
            "readable",
            "trellis-apps",
            "trellis-bootstrap",
            "trellis-chain",
            "trellis-docker",
            "trellis-domain",
            "trellis-kubernetes",
            "trellis-local",
            "trellis-manual",
            "trellis-observation",
            "trellis-publish",
            "trellis-report",
            "trellis-runtime",
            "trellis-scenario",
            "trellis-settings",
            "trellis-static",
            "trellis-steps",
        ],
    ),
    // Separate from trellis-report, so that only users of `--publish` build a NATS client.
    (
        "trellis-publish",
        &["node-http", "readable", "trellis-report"],
    ),
    ("fixture-node", &["node-http", "readable", "trellis-domain"]),
    ("devchain", &["fixture-node", "node-http"]),
    (
        "bitcoin-node",
        &[
            "trellis-apps",
            "trellis-bootstrap",
            "trellis-chain",
            "trellis-domain",
        ],
    ),
    (
        "logos-node",
        &[
            "trellis-apps",
            "trellis-bootstrap",
            "trellis-chain",
            "trellis-domain",
        ],
    ),
    (
        "openraft-kv",
        &[
            "fixture-node",
            "node-http",
            "readable",
            "trellis-bootstrap",
            "trellis-domain",
            "trellis-observation",
        ],
    ),
    (
        "projection-cluster",
        &[
            "fixture-node",
            "node-http",
            "projection",
            "readable",
            "trellis-bootstrap",
            "trellis-domain",
            "trellis-observation",
            "trellis-publish",
            "trellis-runtime",
            "trellis-steps",
        ],
    ),
    (
        "tests",
        &[
            "bitcoin-node",
            "cfgsync-runtime",
            "devchain",
            "logos-node",
            "node-http",
            "openraft-kv",
            "readable",
            "trellis",
            "trellis-bootstrap",
            "trellis-chain",
            "trellis-domain",
            "trellis-local",
            "trellis-observation",
            "trellis-runtime",
            "trellis-scenario",
            "trellis-static",
            "trellis-steps",
        ],
    ),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

#[test]
fn only_listed_dependencies_between_crates_exist() {
    let metadata = MetadataCommand::new()
        .manifest_path(root().join("Cargo.toml"))
        .no_deps()
        .exec()
        .expect("cargo describes the workspace");
    let allowed: BTreeMap<&str, BTreeSet<&str>> = ALLOWED
        .iter()
        .map(|(name, edges)| (*name, edges.iter().copied().collect()))
        .collect();
    let ours: BTreeSet<&str> = metadata.packages.iter().map(|p| p.name.as_str()).collect();
    let listed: BTreeSet<&str> = allowed.keys().copied().collect();
    assert_eq!(
        ours, listed,
        "the table names every crate of the workspace and no other"
    );
    for package in &metadata.packages {
        let edges = package
            .dependencies
            .iter()
            .filter(|edge| edge.kind != DependencyKind::Development)
            .map(|edge| edge.name.as_str())
            .filter(|name| ours.contains(name));
        for edge in edges {
            assert!(
                allowed[package.name.as_str()].contains(edge),
                "{} must not depend on {edge}: see the table in tests/layering.rs",
                package.name
            );
        }
    }
}

/// The external crates that the domain may use: values and errors, without I/O.
const DOMAIN_USES: &[&str] = &["readable", "secrecy", "serde", "thiserror", "url"];

#[test]
fn the_domain_does_no_io_and_knows_no_async_runtime() {
    let metadata = MetadataCommand::new()
        .manifest_path(root().join("Cargo.toml"))
        .no_deps()
        .exec()
        .expect("cargo describes the workspace");
    let domain = metadata
        .packages
        .iter()
        .find(|package| package.name.as_str() == "trellis-domain");
    let edges = &domain.expect("the domain is a crate").dependencies;
    for edge in edges
        .iter()
        .filter(|edge| edge.kind != DependencyKind::Development)
    {
        assert!(
            DOMAIN_USES.contains(&edge.name.as_str()),
            "the domain uses {}",
            edge.name
        );
    }
    for file in rust_files().filter(|file| file.starts_with(root().join("src/domain"))) {
        let text = fs::read_to_string(&file).expect("a source file can be read");
        for word in [
            "std::fs",
            "std::net::Tcp",
            "std::process",
            "std::thread",
            "tokio",
        ] {
            let code = text
                .lines()
                .filter(|line| !line.trim_start().starts_with("//"));
            assert!(
                !code.into_iter().any(|line| line.contains(word)),
                "{} uses {word}",
                file.display()
            );
        }
    }
}

#[test]
fn every_file_begins_with_a_description() {
    for file in rust_files() {
        let text = fs::read_to_string(&file).expect("a source file can be read");
        let first = text.lines().next().unwrap_or_default();
        assert!(
            first.starts_with("//!"),
            "{} does not begin with //!",
            file.display()
        );
    }
}

#[test]
fn steps_do_not_sleep_or_poll() {
    let rooms = ["steps/src", "src/scenario/src/kv", "src/scenario/src/chain"];
    let rooms = rooms.map(|room| root().join(room));
    for file in rust_files().filter(|file| rooms.iter().any(|room| file.starts_with(room))) {
        let text = fs::read_to_string(&file).expect("a source file can be read");
        // The harness prints progress.
        let has_clock = file.components().any(|c| c.as_os_str() == "harness");
        for word in ["sleep(", "interval("] {
            // `with_interval(..)` only configures an observer.
            let found = text
                .lines()
                .position(|line| line.replace("with_interval(", "").contains(word));
            assert!(
                found.is_none() || has_clock,
                "{}:{} uses {word}..): wait on an observation instead",
                file.display(),
                found.unwrap_or_default() + 1
            );
        }
    }
}

#[test]
fn steps_and_core_crates_name_no_provider_or_application() {
    let words = [
        "openraft",
        "docker",
        "kubernetes",
        "trellis_local",
        "LocalDeployer",
    ];
    let rooms = [
        "steps/src",
        "src/domain",
        "src/observation",
        "src/bootstrap/src",
        "src/runtime",
        "src/scenario",
    ];
    for file in
        rust_files().filter(|file| rooms.iter().any(|room| file.starts_with(root().join(room))))
    {
        let text = fs::read_to_string(&file).expect("a source file can be read");
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        for line in code {
            for word in words {
                assert!(
                    !line.contains(word),
                    "{} names {word}: {line}",
                    file.display()
                );
            }
        }
    }
}

#[test]
fn http_clients_are_built_in_one_place() {
    // Other clients would use proxies for the loopback, and have no TLS provider.
    let builders = [
        "reqwest::get(",
        "Client::builder()",
        "reqwest::Client::new()",
    ];
    for file in rust_files() {
        let text = fs::read_to_string(&file).expect("a source file can be read");
        let is_allowed = file.starts_with(root().join("src/http")) || file.ends_with("layering.rs");
        let found = builders.iter().find(|builder| text.contains(*builder));
        assert!(
            is_allowed || found.is_none(),
            "{} uses {}: build the client by node_http instead",
            file.display(),
            found.unwrap_or(&"")
        );
    }
}

/// `println!` and `eprintln!` panic if the output is closed, as in `trellis status | head`.
#[test]
fn programs_do_not_panic_when_their_output_is_closed() {
    let programs = rust_files().filter(|file| {
        let path = file.strip_prefix(root()).expect("it is below the root");
        let is_test = |part: &std::ffi::OsStr| {
            ["tests", "tests.rs", "benches", "simulation.rs"]
                .iter()
                .any(|test| part == *test)
        };
        !path.iter().any(is_test)
    });
    for file in programs {
        let text = fs::read_to_string(&file).expect("a source file can be read");
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        for line in code {
            assert!(
                !line.contains("println!(") && !line.contains("print!("),
                "{} prints with a macro that panics: {line}",
                file.display()
            );
        }
        assert_eq!(
            text.matches("tracing_subscriber::fmt()").count(),
            text.matches(".log_internal_errors(false)").count(),
            "{} logs with complaints on stderr that panic",
            file.display()
        );
    }
}

fn rust_files() -> impl Iterator<Item = PathBuf> {
    let mut files = Vec::new();
    for room in ["src", "steps", "fixtures", "tests"] {
        collect(&root().join(room), &mut files);
    }
    assert!(files.len() > 20, "the walk finds our sources");
    files.into_iter()
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a source folder can be listed") {
        let path = entry.expect("a source folder can be listed").path();
        if path.is_dir() {
            collect(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}
