//! A supervisor with a data folder, and the nodes under it.

use std::{
    collections::BTreeMap,
    env, fs,
    io::{self, BufRead as _, BufReader, Write as _},
    os::{
        fd::OwnedFd,
        unix::{net::UnixStream, process::CommandExt as _},
    },
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use trellis_supervisor::{Loss, Scope, Supervisor, SupervisorError, Undone};

use crate::child::{self, Action, Answer, Use};

/// How long a test waits for something that must happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) struct Rig {
    pub(crate) supervisor: Supervisor,
    /// The parent of the data folder, `data`.
    pub(crate) root: TempDir,
}

impl Rig {
    pub(crate) fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("data")).unwrap();
        Self::in_folder(root)
    }

    /// The same, but `root` belongs to the node too.
    pub(crate) fn with_home() -> Self {
        Self::in_scope(Self::new().root, |it| it.has_home = true)
    }

    pub(crate) fn in_folder(root: TempDir) -> Self {
        Self::in_scope(root, |_| {})
    }

    pub(crate) fn in_scope(root: TempDir, adjust: impl FnOnce(&mut Scope)) -> Self {
        let mut scope = Scope::new(Some(root.path().join("data")), true);
        adjust(&mut scope);
        let supervisor = Supervisor::start(scope).unwrap();
        Self { supervisor, root }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.root.path().join("data").join(name)
    }

    pub(crate) fn text(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Starts a node in the data folder.
    pub(crate) fn start(&self) -> Node {
        self.spawn(Node::command(&self.path(""))).unwrap()
    }

    pub(crate) fn spawn(&self, mut command: Command) -> io::Result<Node> {
        self.supervisor.prepare(&mut command);
        Node::spawn(command)
    }

    /// Starts a script in the data folder.
    pub(crate) fn shell(&self, script: &str) -> Node {
        let mut command = Command::new("sh");
        command.args(["-c", script]).current_dir(self.path(""));
        self.spawn(command).unwrap()
    }

    pub(crate) fn cut_power(&self, node: Node) -> Result<Undone, SupervisorError> {
        self.cut_power_as(node, Loss::All)
    }

    pub(crate) fn cut_power_as(&self, node: Node, loss: Loss) -> Result<Undone, SupervisorError> {
        self.supervisor.freeze().unwrap();
        drop(node);
        self.supervisor.undo(loss)
    }
}

/// A process in a group of its own. Dropping it kills the process.
pub(crate) struct Node {
    pub(crate) process: Child,
    socket: BufReader<UnixStream>,
}

impl Node {
    pub(crate) fn command(folder: &Path) -> Command {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--exact", "child::serve", "--ignored", "--nocapture"]);
        command.env(child::VARIABLE, "1").current_dir(folder);
        command
    }

    pub(crate) fn spawn(mut command: Command) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(PATIENCE))?;
        command.stdin(OwnedFd::from(theirs)).stdout(Stdio::null());
        let process = command.process_group(0).spawn()?;
        let socket = BufReader::new(ours);
        Ok(Self { process, socket })
    }

    pub(crate) fn send(&mut self, action: &Action) {
        let line = serde_json::to_string(action).unwrap() + "\n";
        self.socket.get_ref().write_all(line.as_bytes()).unwrap();
    }

    /// The next line from the node, or nothing if it has ended.
    pub(crate) fn line(&mut self) -> Option<String> {
        match (&mut self.socket).lines().next()? {
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => None,
            line => Some(line.unwrap()),
        }
    }

    pub(crate) fn receive(&mut self) -> Option<Answer> {
        self.line().map(|line| serde_json::from_str(&line).unwrap())
    }

    pub(crate) fn attempt(&mut self, action: &Action) -> Answer {
        self.send(action);
        self.receive().expect("the node is running")
    }

    #[track_caller]
    pub(crate) fn run(&mut self, action: &Action) -> Vec<i64> {
        self.attempt(action).unwrap()
    }

    /// Whether its thread that was started last is in the call with this number.
    pub(crate) fn is_in_call(&self, number: i64) -> bool {
        let threads = fs::read_dir(format!("/proc/{}/task", self.process.id())).unwrap();
        let call = fs::read_to_string(threads.last().unwrap().unwrap().path().join("syscall"));
        call.is_ok_and(|it| it.starts_with(&format!("{number} ")))
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process_group(Pid::from_child(&self.process), signal).unwrap();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

pub(crate) fn open(name: &str, usage: Use) -> Action {
    Action::Open(name.to_owned(), 0, usage)
}

pub(crate) fn append(name: &str, text: &str) -> Action {
    Action::Open(name.to_owned(), libc::O_APPEND, Use::Write(0, text.into()))
}

pub(crate) fn fsync(name: &str) -> Action {
    open(name, Use::Fsync)
}

/// The content of each file below a folder, by its relative path; none for a folder.
pub(crate) type Tree = BTreeMap<PathBuf, Option<Vec<u8>>>;

pub(crate) fn tree(folder: &Path) -> Tree {
    let mut all = Tree::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        if entry.path().is_dir() {
            let below = tree(&entry.path()).into_iter();
            all.extend(below.map(|(path, content)| (name.join(path), content)));
        }
        all.insert(name, fs::read(entry.path()).ok());
    }
    all
}

#[track_caller]
pub(crate) fn wait_until(goal: &str, mut is_reached: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_reached() {
        assert!(Instant::now() < deadline, "timed out waiting until {goal}");
        thread::sleep(Duration::from_millis(1));
    }
}
