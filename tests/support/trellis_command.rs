//! Calls the `trellis` command in its own folder.

use std::{
    fs,
    io::{BufRead, BufReader},
    os::unix::{
        fs::{MetadataExt as _, chown},
        process::CommandExt as _,
    },
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::mpsc::{self, Receiver},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;
use tempfile::TempDir;

use crate::{copy_program, signallable};

/// Longer than any wait here.
const WITHIN: Duration = Duration::from_mins(1);

/// The command, with a folder for files and a state folder.
pub struct TrellisCommand {
    program: PathBuf,
    folder: TempDir,
    /// The user and group of its calls, if they are not those of the test.
    user: Option<u32>,
    is_portable: bool,
}

/// The output and the exit code of a call.
#[derive(Debug)]
pub struct Printed {
    /// The exit code.
    pub code: Option<i32>,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

impl From<Output> for Printed {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code(),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl Printed {
    /// Checks the exit code, and that the output contains all `parts`, even in wrapped lines.
    ///
    /// # Panics
    /// It does not.
    #[track_caller]
    pub fn assert(&self, code: i32, parts: &[&str]) {
        let text = format!("{}{}", self.out, self.err);
        assert_eq!(self.code, Some(code), "{text}");
        let words = text.split_whitespace().filter(|word| *word != "│");
        let unwrapped = words.collect::<Vec<_>>().join(" ");
        for part in parts {
            assert!(unwrapped.contains(part), "{part:?} is not in:\n{text}");
        }
    }
}

impl TrellisCommand {
    /// The command `program` in a new folder.
    ///
    /// # Panics
    /// No temporary folder can be created.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        Self {
            program: program.into(),
            folder: tempfile::tempdir().expect("a temporary folder can be created"),
            user: None,
            is_portable: false,
        }
    }

    /// The same in a new folder with a space and an apostrophe in its name, which break a path that is not quoted.
    ///
    /// # Panics
    /// No temporary folder can be created.
    #[must_use]
    pub fn in_awkward_folder(mut self) -> Self {
        self.folder =
            TempDir::with_prefix("Ann's project").expect("a temporary folder can be created");
        self
    }

    /// The same on the path that macOS takes.
    #[must_use]
    pub fn portable(mut self) -> Self {
        self.is_portable = true;
        self
    }

    /// The same for an ordinary user. Root gets a copy of the command that the user `nobody` can run.
    ///
    /// # Panics
    /// The command cannot be copied.
    #[must_use]
    pub fn without_root(mut self) -> Self {
        const NOBODY: u32 = 65534;
        let folder = self.folder.path();
        if folder.metadata().is_ok_and(|it| it.uid() == 0) {
            let copy = folder.join("trellis");
            copy_program(&self.program, &copy);
            chown(folder, Some(NOBODY), Some(NOBODY)).expect("root can give a folder away");
            (self.program, self.user) = (copy, Some(NOBODY));
        }
        self
    }

    /// The state folder.
    pub fn state(&self) -> PathBuf {
        self.folder.path().join("state")
    }

    /// The path of a file in the folder.
    pub fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    /// Writes `features/a.feature` with one scenario of these steps.
    pub fn write_scenario(&self, steps: &str) {
        self.write(
            "features/a.feature",
            &format!("Feature: F\nScenario: S\n{steps}\n"),
        );
    }

    /// Writes a file into the folder.
    ///
    /// # Panics
    /// It cannot be written.
    pub fn write(&self, file: &str, text: &str) {
        let path = self.path(file);
        fs::create_dir_all(path.with_file_name("")).expect("a folder can be created");
        fs::write(path, text).expect("a file can be written");
    }

    /// A call with `arguments`, not started yet.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = signallable(&self.program);
        command
            .args(arguments)
            .current_dir(self.folder.path())
            .env("TRELLIS_STATE", self.state())
            .envs(self.is_portable.then_some(("TRELLIS_PORTABLE", "true")))
            .env_remove("TRELLIS_CONFIG")
            .env_remove("GITHUB_ACTIONS")
            .stdin(Stdio::null());
        if let Some(user) = self.user {
            command.uid(user).gid(user).env("HOME", self.folder.path());
        }
        command
    }

    /// Calls the command and waits for its end.
    ///
    /// # Panics
    /// It cannot be started.
    pub fn call(&self, arguments: &[&str]) -> Printed {
        let output = self.command(arguments).output();
        output.expect("the command can be started").into()
    }

    /// The output of a successful call.
    ///
    /// # Panics
    /// It fails.
    #[track_caller]
    pub fn ok(&self, arguments: &[&str]) -> String {
        let printed = self.call(arguments);
        assert_eq!(printed.code, Some(0), "{arguments:?}: {printed:?}");
        printed.out
    }

    /// Checks that a call fails with `code` and prints one line that contains all `parts`.
    ///
    /// # Panics
    /// It does not.
    #[track_caller]
    pub fn fails(&self, arguments: &[&str], code: i32, parts: &[&str]) {
        let printed = self.call(arguments);
        assert_eq!(printed.code, Some(code), "{arguments:?}: {printed:?}");
        assert_eq!(printed.err.lines().count(), 1, "{printed:?}");
        for part in parts {
            assert!(printed.err.contains(part), "{part:?} is not in {printed:?}");
        }
    }

    /// The status of a cluster.
    ///
    /// # Panics
    /// It is not up.
    #[track_caller]
    pub fn status(&self, cluster: &str) -> Value {
        let status = self.ok(&["status", "--json", "--cluster", cluster]);
        let status: Value = serde_json::from_str(&status).expect("status prints JSON");
        status[0].clone()
    }

    /// The status of a node.
    ///
    /// # Panics
    /// There is no such node.
    #[track_caller]
    pub fn node(&self, cluster: &str, node: &str) -> Value {
        let status = self.status(cluster);
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        let found = nodes.find(|found| found["name"] == node);
        found.expect("there is such a node").clone()
    }

    /// The process of a node.
    ///
    /// # Panics
    /// It has none.
    #[track_caller]
    pub fn pid(&self, cluster: &str, node: &str) -> String {
        let node = self.node(cluster, node);
        let instance = node["instance"].as_str().expect("the node has a process");
        instance.trim_start_matches("pid ").to_owned()
    }

    /// Starts the command without waiting for its end.
    ///
    /// # Panics
    /// It cannot be started.
    pub fn start(&self, arguments: &[&str]) -> Running {
        let mut command = self.command(arguments);
        let piped = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = piped.spawn().expect("the command can be started");
        let (sender, lines) = mpsc::channel();
        let out = child.stdout.take().expect("it is piped");
        let err = child.stderr.take().expect("it is piped");
        let outputs: [Box<dyn BufRead + Send>; 2] =
            [Box::new(BufReader::new(out)), Box::new(BufReader::new(err))];
        for output in outputs {
            let sender = sender.clone();
            thread::spawn(move || {
                let mut lines = output.lines().map_while(Result::ok);
                lines.try_for_each(|line| sender.send(line))
            });
        }
        Running {
            child,
            lines,
            printed: Vec::new(),
        }
    }

    /// Calls `trellis up` and waits until the cluster is up.
    ///
    /// # Panics
    /// It does not come up.
    #[track_caller]
    pub fn up(&self, arguments: &[&str]) -> Running {
        let mut up = self.start(&[&["up"], arguments].concat());
        up.wait_for(" is up");
        up
    }

    /// Checks that no run and no cluster is left in the state folder.
    ///
    /// # Panics
    /// One is.
    #[track_caller]
    pub fn assert_clean(&self) {
        for folder in ["runs", "clusters"] {
            let entries = fs::read_dir(self.state().join(folder));
            let left: Vec<_> = entries.into_iter().flatten().flatten().collect();
            assert!(left.is_empty(), "left: {left:?}");
        }
    }
}

impl Drop for TrellisCommand {
    /// The logs and histories of a failed test may be the only ones that show its cause.
    fn drop(&mut self) {
        if thread::panicking() {
            self.folder.disable_cleanup(true);
            eprintln!(
                "the files of this test are in {}",
                self.folder.path().display()
            );
        }
    }
}

/// A call that has not ended. Dropping it kills the process.
pub struct Running {
    child: Child,
    lines: Receiver<String>,
    printed: Vec<String>,
}

impl Running {
    /// Waits for a line that contains `part`.
    ///
    /// # Panics
    /// There is none in time.
    #[track_caller]
    pub fn wait_for(&mut self, part: &str) {
        let deadline = Instant::now() + WITHIN;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let Ok(line) = self.lines.recv_timeout(left) else {
                panic!("no {part:?} in:\n{}", self.printed.join("\n"));
            };
            let is_found = line.contains(part);
            self.printed.push(line);
            if is_found {
                return;
            }
        }
    }

    /// The line at which the last wait has ended.
    pub fn last_line(&self) -> &str {
        self.printed.last().map_or("", String::as_str)
    }

    /// Sends it a signal, such as `INT`.
    pub fn signal(&self, name: &str) {
        signal(&self.child.id().to_string(), name);
    }

    /// Repeats the signal `name` until the command ends, since two signals within a moment count as one.
    pub fn signal_until_end(&mut self, name: &str) {
        let deadline = Instant::now() + WITHIN;
        while matches!(self.child.try_wait(), Ok(None)) && Instant::now() < deadline {
            self.signal(name);
            thread::sleep(Duration::from_millis(100));
        }
    }

    /// Waits for its end, and returns the exit code and the output.
    ///
    /// # Panics
    /// It does not end in time.
    #[track_caller]
    pub fn wait(mut self) -> (Option<i32>, String) {
        let deadline = Instant::now() + WITHIN;
        let left = || deadline.saturating_duration_since(Instant::now());
        // Its outputs are closed when it ends.
        while let Ok(line) = self.lines.recv_timeout(left()) {
            self.printed.push(line);
        }
        assert!(!left().is_zero(), "it did not end");
        let status = self
            .child
            .wait()
            .expect("the process is a child of this one");
        (status.code(), self.printed.join("\n"))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends a process a signal, such as `KILL`.
///
/// # Panics
/// There is no such process.
#[track_caller]
pub fn signal(pid: &str, name: &str) {
    // The shell has `kill` built in; minimal systems lack the program.
    let sent = Command::new("sh")
        .args(["-c", r#"kill -s "$0" "$1""#, name, pid])
        .status();
    assert!(
        sent.is_ok_and(|status| status.success()),
        "no process {pid}"
    );
}

/// Whether a process is alive. A zombie is not.
pub fn is_alive(pid: &str) -> bool {
    let status = fs::read_to_string(Path::new("/proc").join(pid).join("status"));
    status.is_ok_and(|status| !status.contains("State:\tZ"))
}
