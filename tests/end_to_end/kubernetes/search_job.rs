//! The indexed Job that the manual gives for a nightly search.

use std::{fs, os::unix::fs::symlink, process::Command};

use serde_json::Value;
use test_support::trellis_command::{Printed, TrellisCommand};

use super::{kubectl, project};

const PAGE: &str = include_str!("../../../docs/src/how-to/long-searches.md");
const IMAGE: &str = "localhost/trellis-test-search:1";
/// It cannot start after a kill between its deletion and its rename.
const STORE: &str = r#"program = "sh"
args = ["-c", """cd {{ node.data }}; [ -e state ] || [ ! -e new ] || exit 3; echo x >state; echo up
while :; do echo x >new; rm state; mv new state; sleep 0.05; done"""]
ready = ["log up"]"#;
const FEATURE: &str = "Feature: F
Scenario: S
Given a cluster of 1 node
When I inject random kills for 2 seconds
Then NODE_1 is running";
const CLAIM: &str = "apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: search }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }";

fn run(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output().unwrap();
    assert!(output.status.success(), "{program}: {output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Makes an image with the command, and with the project of `trellis` as its working folder.
fn build_image(trellis: &TrellisCommand) {
    let path = |file| trellis.path(file).display().to_string();
    symlink(env!("CARGO_BIN_EXE_trellis-command"), path("trellis")).unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/shop/base-image");
    run(script, &[IMAGE, &path("trellis")]);
    let container = run("docker", &["create", "--workdir=/project", IMAGE, "sh"]);
    for folder in ["apps", "features"] {
        let target = format!("{container}:/project/{folder}");
        run("docker", &["cp", &path(folder), &target]);
    }
    run("docker", &["commit", &container, IMAGE]);
    run("docker", &["rm", &container]);
}

#[test]
fn its_shards_find_a_bug_and_together_cover_the_workload() {
    if project().is_none() {
        return;
    }
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    trellis.write("apps/store.toml", STORE);
    trellis.write("features/store.feature", FEATURE);
    build_image(&trellis);
    let mut blocks = PAGE.split("```").filter_map(|it| it.strip_prefix("yaml"));
    let job = blocks.find(|it| it.contains("kind: Job")).unwrap();
    let job = job
        .replace("registry.example.org/qa/store-search", IMAGE)
        .replace("--for 2h", "--for 5m --shrink-for 0s --confirm 1 -j1");
    trellis.write("job.yaml", &format!("{CLAIM}\n---{job}"));

    let namespace = format!("trellis-test-search-{}", std::process::id());
    let there = |arguments: &str| kubectl(&format!("-n {namespace} {arguments}"));
    kubectl(&format!("create namespace {namespace}"));
    there(&format!("create -f {}", trellis.path("job.yaml").display()));
    there("wait --for=condition=Failed --timeout=10m job/search");
    let logs = there("logs -l job-name=search --tail=-1");
    assert!(logs.contains("its report: /search/"), "{logs}");
    // A shard that fails does not end the others.
    assert_eq!(logs.matches("; they cover ").count(), 4, "{logs}");

    let volume = there("get pvc search -o jsonpath={.spec.volumeName}");
    let volume = kubectl(&format!("get pv {volume} -o jsonpath={{.spec.local.path}}"));
    let folders = [1, 2, 3, 4].map(|shard| format!("--resume={volume}/{shard}"));
    let mut merge = vec!["explore", "features/store.feature", "--crash-points"];
    merge.extend(["--for=0s", "--resume=all"]);
    merge.extend(folders.iter().map(String::as_str));
    // The tables are of the shell of the image.
    trellis.call(&merge).assert(2, &["it is of another build"]);
    fs::create_dir(trellis.path("bin")).unwrap();
    symlink(run("which", &["busybox"]), trellis.path("bin/sh")).unwrap();
    let path = format!(
        "{}:{}",
        trellis.path("bin").display(),
        std::env::var("PATH").unwrap()
    );
    let merged = trellis.command(&merge).env("PATH", path).output().unwrap();
    // A kill before a second start can hit the same gap, which is a finding of its own.
    Printed::from(merged).assert(1, &["exit code 3"]);
    let points = fs::read(trellis.path("all/crash-points.json")).unwrap();
    let mut points: Vec<Value> = serde_json::from_slice(&points).unwrap();
    points.retain(|it| it["phase"] == "workload" && it["outcome"] != "not_tried");
    assert_eq!(points.len(), 8, "{points:?}");
    kubectl(&format!("delete namespace {namespace} --wait=false"));
}
