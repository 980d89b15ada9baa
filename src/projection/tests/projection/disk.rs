//! A full disk loses no event, and the node resumes when space is freed.
//!
//! The test runs itself again where it may mount: in a mount namespace of its own.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use projection::node::NodeStatus;

use crate::{
    group::{self, Group, dump, stop, until},
    nats,
};

const INSIDE: &str = "PROJECTION_TEST_DISK";

#[tokio::test(flavor = "multi_thread")]
async fn a_node_on_a_full_disk_resumes_when_space_is_freed() {
    let name = "disk::a_node_on_a_full_disk_resumes_when_space_is_freed";
    if let Some(folder) = env::var_os(INSIDE) {
        return fill(PathBuf::from(folder)).await;
    }
    let folder = tempfile::tempdir().unwrap();
    // The output of the inner run is captured, so only this one can report a skip.
    if nats::servers().is_empty() {
        return;
    }
    let probe = on_small_disk(folder.path()).arg("true").output();
    if !probe.is_ok_and(|probe| probe.status.success()) {
        return nats::skip(
            "no mount namespace for a small disk; run as root, or sysctl -w kernel.unprivileged_userns_clone=1",
        );
    }
    let output = on_small_disk(folder.path())
        .arg(env::current_exe().unwrap())
        .args(["--exact", name, "--nocapture"])
        .env(INSIDE, folder.path())
        .output()
        .expect("unshare is part of util-linux");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(
        output.status.success() && printed.contains("1 passed"),
        "{printed}"
    );
}

/// A command that runs its arguments with a small disk over `folder`.
fn on_small_disk(folder: &Path) -> Command {
    let script = "mount -t tmpfs -o size=24m none \"$0\" && exec \"$@\"";
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "--map-root-user", "--", "sh", "-ec", script])
        .arg(folder);
    command
}

async fn fill(disk: PathBuf) {
    let group = Group::new().await.expect("the outer run found a server");
    let ballast = disk.join("ballast");
    fs::write(&ballast, vec![0; 14 << 20]).unwrap();
    let note = "x".repeat(40_000);
    for number in 1..=200 {
        let event = group::event(&format!("{number}-{note:.900}"), "1");
        let sent = group.context.publish(nats::subject('x'), event.into());
        sent.await.unwrap().await.unwrap();
    }
    let last = group.publish_all(1..=2_000).await;
    let mut settings = group::read(&group.settings("a", "batch_events_max: 50"));
    settings.storage_path = disk.join("views");
    let node = group::start_with(&settings).await;
    fill_up(&disk);
    let more = group.publish_all(1..=3_000).await;
    let is_full = |status: &NodeStatus| status.storage_error.is_some();
    until(&node, is_full).await;
    fs::remove_file(&ballast).unwrap();
    fs::remove_file(disk.join("rest")).unwrap();
    let status = until(&node, |status| status.has_reached(more)).await;
    assert!(more > last && status.failed.is_none());
    until(&node, |status| status.storage_error.is_none()).await;
    assert_eq!(dump(&node.store()), group.clean_replay(more).await);
    stop(node).await;
}

/// Fills the disk.
fn fill_up(disk: &Path) {
    use std::io::Write;
    let mut rest = fs::File::create(disk.join("rest")).unwrap();
    while rest.write_all(&[0; 4_096]).is_ok() {}
}
