//! A disk that is full: nothing is acknowledged, nothing is lost, and the node goes on by itself when there is room.
//!
//! The test runs itself again where it may mount: in a mount namespace of its own.

mod place;

use std::{env, fs, path::PathBuf, process::Command};

use place::{Place, dump, stop, until};
use projection::node::NodeStatus;

const INSIDE: &str = "PROJECTION_TEST_DISK";

#[tokio::test(flavor = "multi_thread")]
async fn a_node_on_a_full_disk_waits_and_goes_on_when_there_is_room() {
    let name = "a_node_on_a_full_disk_waits_and_goes_on_when_there_is_room";
    if let Some(folder) = env::var_os(INSIDE) {
        return fill(PathBuf::from(folder)).await;
    }
    let folder = tempfile::tempdir().unwrap();
    let script = "mount -t tmpfs -o size=24m none \"$0\" && exec \"$@\"";
    let output = Command::new("unshare")
        .args(["--mount", "--map-root-user", "--", "sh", "-ec", script])
        .arg(folder.path())
        .arg(env::current_exe().unwrap())
        .args(["--exact", name, "--nocapture"])
        .env(INSIDE, folder.path())
        .output()
        .expect("unshare is part of util-linux");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let said = text(&output.stdout) + &text(&output.stderr);
    assert!(
        output.status.success() && said.contains("1 passed"),
        "{said}"
    );
}

async fn fill(disk: PathBuf) {
    let Some(place) = Place::new().await else {
        return;
    };
    let ballast = disk.join("ballast");
    fs::write(&ballast, vec![0; 14 << 20]).unwrap();
    let note = "x".repeat(40_000);
    for number in 1..=200 {
        let event = place::event(&format!("{number}-{note:.900}"), "1");
        let sent = place
            .context
            .publish(place::nats::subject('x'), event.into());
        sent.await.unwrap().await.unwrap();
    }
    let last = place.publish_all(1..=2_000).await;
    let mut settings = place::read(&place.settings("a", "batch_events_max: 50"));
    settings.storage_path = disk.join("views");
    let node = place::start_with(&settings).await;
    fill_up(&disk);
    let more = place.publish_all(1..=3_000).await;
    let is_full = |status: &NodeStatus| status.storage_trouble.is_some();
    until(&node, is_full).await;
    fs::remove_file(&ballast).unwrap();
    fs::remove_file(disk.join("rest")).unwrap();
    let status = until(&node, |status| status.has_reached(more)).await;
    assert!(more > last && status.failed.is_none());
    until(&node, |status| status.storage_trouble.is_none()).await;
    assert_eq!(dump(&node.store()), place.clean_replay(more).await);
    stop(node).await;
}

/// Takes all that is left of the disk.
fn fill_up(disk: &std::path::Path) {
    use std::io::Write;
    let mut rest = fs::File::create(disk.join("rest")).unwrap();
    while rest.write_all(&[0; 4_096]).is_ok() {}
}
