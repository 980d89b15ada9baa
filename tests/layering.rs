//! Architecture rules as tests: dependencies between crates, file headers, and forbidden code in steps.

#[path = "layering/allowed.rs"]
mod allowed;
#[path = "layering/ci.rs"]
mod ci;
#[path = "layering/clock.rs"]
mod clock;
// Cargo may not have downloaded the optional crates otherwise.
#[cfg(feature = "kubernetes")]
#[path = "layering/features.rs"]
mod features;
#[path = "layering/folders.rs"]
mod folders;
#[path = "layering/imports.rs"]
mod imports;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand};

use allowed::{ALLOWED, ALLOWED_EVERYWHERE};

/// The folders with sources.
const ALL: &[&str] = &["src", "steps", "fixtures", "tests"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

#[test]
fn only_listed_dependencies_between_crates_exist() {
    let metadata = metadata();
    let allowed: BTreeMap<&str, BTreeSet<&str>> = ALLOWED
        .iter()
        .map(|(name, edges)| (*name, edges.iter().copied().collect()))
        .collect();
    let members: BTreeSet<&str> = metadata.packages.iter().map(|p| p.name.as_str()).collect();
    let listed: BTreeSet<&str> = allowed.keys().copied().collect();
    assert_eq!(
        members, listed,
        "the table names every crate of the workspace and no other"
    );
    for package in &metadata.packages {
        let edges = package
            .dependencies
            .iter()
            .filter(|edge| edge.kind != DependencyKind::Development)
            .map(|edge| edge.name.as_str())
            .filter(|name| members.contains(name) && !ALLOWED_EVERYWHERE.contains(name));
        for edge in edges {
            assert!(
                allowed[package.name.as_str()].contains(edge),
                "{} must not depend on {edge}: see the table in tests/layering/allowed.rs",
                package.name
            );
        }
    }
}

/// The external crates that the domain may use: values and errors, without I/O.
const DOMAIN_USES: &[&str] = &["readable", "secrecy", "serde", "thiserror", "url"];

#[test]
fn the_domain_does_no_io_and_knows_no_async_runtime() {
    let metadata = metadata();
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
    let io = [
        "std::fs",
        "std::net::Tcp",
        "std::process",
        "std::thread",
        "tokio",
    ];
    for file in rust_files(&["src/domain"]) {
        assert_absent(&file, &io, "the domain does no I/O");
    }
}

#[test]
fn every_file_begins_with_a_description() {
    for file in rust_files(ALL) {
        let has_header = read(&file).starts_with("//!");
        assert!(has_header, "{} does not begin with //!", file.display());
    }
}

/// `doctest = false` saves a run of rustdoc, but must not turn off an example.
#[test]
fn a_library_with_examples_has_documentation_tests() {
    let metadata = metadata();
    let targets = metadata.packages.iter().flat_map(|it| &it.targets);
    for library in targets.filter(|it| it.is_lib() && !it.doctest) {
        let folder = library.src_path.parent().unwrap();
        let folder = folder.strip_prefix(&metadata.workspace_root).unwrap();
        for file in rust_files(&[folder.as_str()]) {
            let text = read(&file);
            let mut comments = text.lines().filter(|it| it.trim_start().starts_with("//"));
            assert!(
                !comments.any(|comment| comment.contains("```")),
                "{} has an example; remove `doctest = false` from its Cargo.toml",
                file.display()
            );
        }
    }
}

#[test]
fn steps_do_not_sleep_or_poll() {
    let folders = [
        "steps/src",
        "src/harness/src",
        "src/sessions/src/kv",
        "src/sessions/src/chain",
    ];
    // The harness prints progress, and a client of a history has time limits and pauses after errors. A queue cannot be observed without taking from it.
    // A node that limits the rate asks for a pause. A read that follows each poll of the observer would always find that limit used up.
    let has_timers = [
        "src/sessions/src/chain/resending.rs",
        "src/harness/src/run",
        "src/sessions/src/kv/client.rs",
        "src/sessions/src/kv/models/queues/drain.rs",
        "src/sessions/src/kv/retry.rs",
        "src/sessions/src/kv/unreadable.rs",
    ];
    for file in
        rust_files(&folders).filter(|file| !has_timers.iter().any(|it| file.starts_with(it)))
    {
        assert_absent(&file, &["sleep(", "interval("], "wait on an observation");
    }
}

#[test]
fn every_failure_of_trellis_has_a_kind() {
    let is_exempt = |file: &Path| {
        file.ends_with("sessions/src/error.rs") || file.to_string_lossy().contains("tests")
    };
    for file in rust_files(&["src", "steps"]).filter(|file| !is_exempt(file)) {
        assert_absent(
            &file,
            &["StepError::new"],
            "use the constructor of its kind",
        );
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
    let folders = [
        "steps/src",
        "src/harness",
        "src/domain",
        "src/observation",
        "src/bootstrap/src",
        "src/runtime",
        "src/scenario",
        "src/sessions",
    ];
    for file in rust_files(&folders) {
        assert_absent(&file, &words, "use a port");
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
    let is_exempt = |file: &Path| file.starts_with("src/http") || file.ends_with("layering.rs");
    for file in rust_files(ALL).filter(|file| !is_exempt(file)) {
        assert_absent(&file, &builders, "build the client with node_http");
    }
}

#[test]
fn async_traits_use_the_attribute_that_compiles_faster() {
    // The facade exports the original attribute, which needs no further dependency.
    let is_exempt =
        |file: &Path| file.starts_with("src/macros") || file == "src/trellis/src/lib.rs";
    for file in rust_files(&["src", "steps", "fixtures"]).filter(|file| !is_exempt(file)) {
        let originals = ["use async_trait::", "#[async_trait::"];
        assert_absent(&file, &originals, "use trellis_macros::async_trait");
    }
}

/// `println!` and `eprintln!` panic if the output is closed, as in `trellis status | head`.
#[test]
fn programs_do_not_panic_when_their_output_is_closed() {
    let tests = ["tests", "tests.rs", "benches", "simulation.rs"];
    let is_test = |file: &Path| {
        // This function runs in the user's tests, whose runner captures only those macros.
        file == "src/trellis/src/crash_test.rs"
            || file.iter().any(|part| tests.iter().any(|it| part == *it))
    };
    for file in rust_files(ALL).filter(|file| !is_test(file)) {
        assert_absent(&file, &["println!(", "print!("], "use writeln!");
        let text = read(&file);
        assert_eq!(
            text.matches("tracing_subscriber::fmt()").count(),
            text.matches(".log_internal_errors(false)").count(),
            "{} must turn off log_internal_errors, which panics if stderr is closed",
            file.display()
        );
    }
}

/// The other features are examples, which a user can copy.
#[test]
fn only_features_in_the_harness_folder_run_another_harness() {
    let self_tests = [
        "I run the harness",
        "I start the harness",
        "trellis up keeps",
    ];
    let (own, examples): (Vec<_>, Vec<_>) =
        files(&["features"], "feature").partition(|file| file.starts_with("features/harness"));
    for phrase in self_tests {
        let is_used = own.iter().any(|file| read(file).contains(phrase));
        assert!(is_used, "no self-test uses {phrase:?}; update this list");
    }
    for file in examples {
        assert_absent(&file, &self_tests, "move the scenario to features/harness");
    }
}

fn metadata() -> Metadata {
    let mut command = MetadataCommand::new();
    let command = command.manifest_path(root().join("Cargo.toml")).no_deps();
    command.exec().expect("cargo describes the workspace")
}

fn read(file: &Path) -> String {
    fs::read_to_string(root().join(file)).expect("a source file can be read")
}

/// Fails if the code of `file` contains one of `words`. Comment lines are ignored.
fn assert_absent(file: &Path, words: &[&str], advice: &str) {
    // `with_interval(..)` only configures an observer.
    let text = read(file).replace("with_interval(", "");
    for (line, number) in text.lines().zip(1..) {
        if !line.trim_start().starts_with("//")
            && let Some(word) = words.iter().find(|word| line.contains(*word))
        {
            panic!("{}:{number} uses {word}; {advice}", file.display());
        }
    }
}

fn rust_files(folders: &[&str]) -> impl Iterator<Item = PathBuf> + use<> {
    files(folders, "rs")
}

/// The files with `extension` below `folders`, relative to the root. Each folder must exist.
fn files(folders: &[&str], extension: &str) -> impl Iterator<Item = PathBuf> + use<> {
    let mut files = Vec::new();
    for folder in folders {
        collect(&root().join(folder), extension, &mut files);
    }
    assert!(!files.is_empty(), "no sources in {folders:?}");
    let relative = |file: PathBuf| file.strip_prefix(root()).unwrap().to_owned();
    files.into_iter().map(relative)
}

fn collect(folder: &Path, extension: &str, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a source folder can be listed") {
        let path = entry.expect("a source folder can be listed").path();
        if path.is_dir() {
            collect(&path, extension, files);
        } else if path.extension().is_some_and(|it| it == extension) {
            files.push(path);
        }
    }
}
