//! Kills, a full disk, other nodes and stores that cannot be mapped lose nothing.

use std::{
    env,
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use serde_json::json;

use super::{
    PROGRAM,
    sample::{FORMAT_2, Sample, Server, answered, contents, served, stop, until},
    stores,
};
use crate::nats;

/// Runs a node, and kills it `delay` after its migration began, or else when that has ended. Returns the time until the kill.
fn kill_during_migration(sample: &mut Sample, delay: Option<Duration>) -> Duration {
    sample.settings["http_listen"] = "127.0.0.1:0".into();
    let mut command = Command::new(PROGRAM);
    command
        .args(["run", "--settings"])
        .arg(sample.settings_file());
    let mut child = command
        .env("RUST_LOG", "info")
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    // A node that does not migrate logs that it has started.
    let mut logs = |wanted| {
        let mut lines = lines.by_ref().map_while(Result::ok);
        let line = lines.find(|it| it.contains(wanted) || it.contains("started"));
        line.is_some_and(|it| it.contains(wanted))
    };
    let mut is_logged = logs("migrating the store");
    let begun = Instant::now();
    match delay {
        Some(delay) => thread::sleep(delay),
        None => is_logged &= logs("migrated the store"),
    }
    let elapsed = begun.elapsed();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(is_logged, "the node did not migrate");
    elapsed
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_kills_during_a_migration_lose_nothing() {
    const KILLS: usize = 20;
    let mut random = fastrand::Rng::with_seed(1);
    let names: Vec<_> = stores().collect();
    let (mut during, mut after) = (0, 0);
    for _ in 0..10 * KILLS {
        let name = names[during % names.len()];
        let Some(server) = Server::start() else {
            return;
        };
        // In another group, since this node must not share the shards.
        let mut timed = Sample::new(name, Some(&server));
        timed.settings["group"] = "timed".into();
        let duration = kill_during_migration(&mut timed, None);
        let mut sample = Sample::new(name, Some(&server));
        let original = contents(&sample.path());
        kill_during_migration(&mut sample, Some(duration.mul_f64(random.f64() * 1.1)));
        if sample.path().join("migration.tmp").exists() {
            during += 1;
        } else {
            after += 1;
        }
        sample.assert_kept(&original);

        let node = sample.start().await;
        server.publish_later().await;
        until(&node, |status| status.has_reached(80)).await;
        assert_eq!(served(&node.store()), answered(name, 80), "{name}");
        stop(node).await;
        sample.assert_kept(&original);
        assert!(!sample.path().join("migration.tmp").exists());
        if during == KILLS {
            return println!("{during} kills during a migration, {after} after it");
        }
    }
    panic!("only {during} kills came during a migration");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kept_original_is_reused_and_another_file_is_not_replaced() {
    for is_original in [true, false] {
        let sample = Sample::new(FORMAT_2, None);
        let (file, kept) = (
            sample.path().join("mdbx.dat"),
            sample.path().join("format-2"),
        );
        let original = fs::read(&file).unwrap();
        fs::create_dir(&kept).unwrap();
        if is_original {
            // As after a kill just before the rename.
            fs::hard_link(&file, kept.join("mdbx.dat")).unwrap();
        } else {
            fs::write(kept.join("mdbx.dat"), "backup").unwrap();
        }
        let node = sample.start().await;
        assert_eq!(served(&node.store()), answered(FORMAT_2, 60));
        let read = |folder: &str| fs::read(sample.path().join(folder).join("mdbx.dat")).ok();
        let found = [read("format-2"), read("format-2.2")];
        if is_original {
            assert_eq!(found, [Some(original), None]);
        } else {
            assert_eq!(found, [Some(b"backup".to_vec()), Some(original)]);
        }
        stop(node).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_an_old_node_holds_is_refused() {
    for (name, lock) in [
        ("mdbx", "owner.lock"),
        ("mdbx-shards", "shard-1/owner.lock"),
    ] {
        let sample = Sample::new(name, None);
        let lock = File::open(sample.path().join(lock)).unwrap();
        lock.lock().unwrap();
        sample
            .assert_refused("is open in another process; stop it")
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_nodes_that_start_at_once_one_migrates() {
    let sample = Sample::new("mdbx-shards-50", None);
    let (node, error) = match tokio::join!(sample.try_start(), sample.try_start()) {
        (Ok(node), Err(error)) | (Err(error), Ok(node)) => (node, error),
        (first, second) => panic!("{:?}, {:?}", first.err(), second.err()),
    };
    assert!(error.contains("is open in another process"), "{error}");
    assert_eq!(served(&node.store()), answered("mdbx-shards", 50));
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_store_is_refused_untouched() {
    let mut sample = Sample::new(FORMAT_2, None);
    sample.edit("", "meta", "format", |_| "4".to_owned());
    // Another limit would change the file, if it were opened for writing.
    sample.settings["storage_bytes_max"] = "128MiB".into();
    sample
        .assert_refused("unsupported store format 4 in storage_path; run the release")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stores_that_cannot_be_mapped_are_refused_untouched() {
    let new = || Sample::new("mdbx-shards-50", None);
    let mut sample = new();
    sample.settings["subjects"] = json!(["events.0.>"]);
    sample
        .assert_refused("built with other values of stream, subjects")
        .await;

    let sample = new();
    fs::rename(sample.path().join("shard-1"), sample.path().join("shard-7")).unwrap();
    sample.assert_refused("move it to the folder shard-1").await;

    let (sample, whole) = (new(), Sample::new("mdbx", None));
    fs::rename(
        whole.path().join("mdbx.dat"),
        sample.path().join("mdbx.dat"),
    )
    .unwrap();
    sample.assert_refused("are not shards of one store").await;

    let sample = new();
    fs::write(sample.path().join("shard-1/mdbx.dat"), vec![7; 20_000]).unwrap();
    sample
        .assert_refused("shard-1/mdbx.dat; restore it from a backup")
        .await;

    let sample = new();
    sample.edit("shard-1", "c", "lenient@1", |it| {
        it.replace("created\":1", "created\":2")
    });
    sample
        .assert_refused("lenient@1 were built from different streams")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_needs_the_stream_says_so() {
    let [missing, large] = ["node-b", "mdbx"].map(|name| Sample::new(name, None));
    tokio::join!(
        missing.assert_refused("building the missing shard 0 of account needs the stream"),
        large.assert_refused("copying the large event 55 into the quarantine needs the stream"),
    );
}

/// The test runs itself again in a mount namespace with a small disk.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_leaves_the_original() {
    const INSIDE: &str = "PROJECTION_TEST_DISK";
    if let Some(disk) = env::var_os(INSIDE) {
        return migrate_on_full_disk(Path::new(&disk)).await;
    }
    let folder = tempfile::tempdir().unwrap();
    let on_small_disk = |program: PathBuf| {
        let script = "mount -t tmpfs -o size=8m none \"$0\" && exec \"$@\"";
        let mut command = Command::new("unshare");
        command.args(["--mount", "--map-root-user", "--", "sh", "-ec", script]);
        command.args([folder.path(), &program]);
        command
    };
    if !on_small_disk("true".into())
        .output()
        .is_ok_and(|it| it.status.success())
    {
        return nats::skip(
            "no mount namespace for a small disk; run as root, or sysctl -w kernel.unprivileged_userns_clone=1",
        );
    }
    let mut inner = on_small_disk(env::current_exe().unwrap());
    inner.args([
        "--exact",
        "migration::failures::a_full_disk_leaves_the_original",
        "--nocapture",
    ]);
    let output = inner.env(INSIDE, folder.path()).output().unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("1 passed"), "{}: {printed}", output.status);
}

/// Frees the disk step by step, so that the migration fails at each of its writes in turn.
async fn migrate_on_full_disk(disk: &Path) {
    const STEP: u64 = 8 << 10;
    let mut sample = Sample::new("mdbx-shards-50", None);
    let copied = Command::new("cp")
        .arg("-r")
        .arg(sample.path())
        .arg(disk)
        .status();
    assert!(copied.unwrap().success());
    sample.settings["storage_path"] = json!(disk.join("views"));
    let original = contents(&sample.path());
    let mut ballast = File::create(disk.join("ballast")).unwrap();
    while ballast.write_all(&[0; 4_096]).is_ok() {}
    for failures in 0..500 {
        match sample.try_start().await {
            Ok(node) => {
                assert!(failures > 2);
                assert_eq!(served(&node.store()), answered("mdbx-shards", 50));
                return stop(node).await;
            }
            Err(error) => assert!(
                error.contains("space") || error.contains("disk is full"),
                "{error}"
            ),
        }
        sample.assert_kept(&original);
        ballast
            .set_len(ballast.metadata().unwrap().len() - STEP)
            .unwrap();
    }
    panic!("the migration did not succeed");
}
