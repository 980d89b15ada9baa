//! Programs among the files of a node. The test has a process of its own, because it makes children that keep all its descriptors for a while.

mod support;

use std::{
    os::unix::process::CommandExt as _,
    process::Command,
    sync::{Arc, Weak},
    thread,
    time::Duration,
};

use deployer_contract::{command, node, permit};
use support::TestCluster;
use trellis_bootstrap::{ArtifactFile, FileMode};
use trellis_domain::Operation;

/// Starts one child after the other while `test` lives. Each is slow to run its program, as on a busy machine.
fn start_slow_children(test: &Weak<()>) {
    let mut child = Command::new("true");
    #[expect(unsafe_code, reason = "the only way to wait between fork and exec")]
    // SAFETY: sleeping is async-signal-safe.
    unsafe {
        child.pre_exec(|| {
            thread::sleep(Duration::from_millis(40));
            Ok(())
        });
    }
    while test.strong_count() > 0 {
        child.status().unwrap();
    }
}

#[tokio::test]
async fn written_and_restored_programs_run_while_other_threads_start_processes() {
    let cluster = TestCluster::new().await;
    let (control, name, test) = (&cluster.control, node("NODE_1"), Arc::new(()));
    let placement = control.place(&name, &[]).await.unwrap();
    for _ in 0..8 {
        let test = Arc::downgrade(&test);
        thread::spawn(move || start_slow_children(&test));
    }
    // So large that a child is started while it is written.
    let script = format!("#!/bin/sh\nexit 5\n{}", "\n".repeat(8 << 20));
    let files = [ArtifactFile::new("run", script).with_mode(FileMode::PROGRAM)];
    let run = command(placement.data_dir.join("run").to_str().unwrap(), &[]);
    let assert_runs = async |how: &str| {
        control.launch(&name, &run).await.expect(how);
        assert_eq!(control.exited(&name).await.status, "exit code 5", "{how}");
    };
    for _ in 0..10 {
        control.write_data(&name, &files).await.unwrap();
        assert_runs("written").await;
    }
    let save = permit("NODE_1", Operation::SaveData);
    control.save_data(&save, "copy").await.unwrap();
    for _ in 0..10 {
        let restore = permit("NODE_1", Operation::RestoreData);
        control.restore_data(&restore, "copy", &name).await.unwrap();
        assert_runs("restored").await;
    }
    control.teardown().await.unwrap();
}
