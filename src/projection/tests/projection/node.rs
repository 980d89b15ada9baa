//! A node as a process of its own, which is used by command.
#![allow(
    dead_code,
    reason = "other programs include this file and use a part of it"
)]

use std::{
    fs,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, ExitStatus, Output, Stdio},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

/// Far longer than anything here takes, so running out of it means that something hangs.
pub(crate) const WITHIN: Duration = Duration::from_mins(2);

/// A node that is killed when it is dropped.
pub(crate) struct Node {
    child: Child,
    url: String,
    log: mpsc::Receiver<String>,
}

impl Node {
    /// Starts `program run` with these settings, at a port that the system chooses, and waits until it listens.
    pub(crate) fn start(program: &Path, folder: &Path, settings: Value) -> Self {
        Self::start_with(Command::new(program), folder, settings)
    }

    /// Like [`Node::start`], for a program with its own environment.
    pub(crate) fn start_with(mut program: Command, folder: &Path, mut settings: Value) -> Self {
        settings["http_listen"] = "127.0.0.1:0".into();
        settings["log_format"] = "json".into();
        let file = folder.join("settings.json");
        fs::write(&file, settings.to_string()).expect("a file");
        let mut child = program
            .args(["run", "--settings"])
            .arg(&file)
            .stderr(Stdio::piped())
            .spawn()
            .expect("the node starts");
        let log = child.stderr.take().expect("it is piped");
        let mut lines = BufReader::new(log).lines().map_while(Result::ok);
        let address = lines.find_map(|line| {
            eprintln!("{line}");
            let line: Value = serde_json::from_str(&line).ok()?;
            line["address"].as_str().map(str::to_owned)
        });
        let url = format!("http://{}", address.expect("the node listens"));
        let (sender, log) = mpsc::channel();
        // The node would block on a full pipe.
        thread::spawn(move || {
            for line in lines {
                eprintln!("{line}");
                let _ = sender.send(line);
            }
        });
        Self { child, url, log }
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    /// Runs a command against the node.
    pub(crate) fn run(&self, program: &Path, arguments: &[&str]) -> Output {
        let mut command = Command::new(program);
        command.args(arguments).args(["--url", &self.url]);
        command.output().expect("the command runs")
    }

    /// Runs a command until its output has `wanted` in it.
    #[track_caller]
    pub(crate) fn until(&self, program: &Path, arguments: &[&str], wanted: &str) -> String {
        let until = Instant::now() + WITHIN;
        loop {
            let output = self.run(program, arguments);
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            if text.contains(wanted) {
                return text;
            }
            assert!(
                Instant::now() < until,
                "{arguments:?}: no {wanted:?} in {output:?}"
            );
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Waits for a line of the log that has `wanted` in it. All lines up to it must be JSON.
    #[track_caller]
    pub(crate) fn logs(&self, wanted: &str) -> String {
        let until = Instant::now() + WITHIN;
        loop {
            let left = until.saturating_duration_since(Instant::now());
            let Ok(line) = self.log.recv_timeout(left) else {
                panic!("the node did not log {wanted:?}");
            };
            assert!(serde_json::from_str::<Value>(&line).is_ok(), "{line}");
            if line.contains(wanted) {
                return line;
            }
        }
    }

    /// Waits until the process has ended by itself.
    pub(crate) fn exits(mut self) -> ExitStatus {
        let until = Instant::now() + WITHIN;
        loop {
            if let Some(status) = self.child.try_wait().expect("it is a child") {
                return status;
            }
            assert!(Instant::now() < until, "the node did not exit");
            thread::sleep(Duration::from_millis(10));
        }
    }

    /// Sends SIGTERM, and waits until the process has ended.
    pub(crate) fn stop(mut self) -> ExitStatus {
        let pid = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).expect("it runs");
        self.child.wait().expect("it ends")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
