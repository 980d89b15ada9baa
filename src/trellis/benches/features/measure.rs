//! Runs commands in a folder of their own, and measures them with all their descendants.

use std::{
    fmt, fs,
    net::{SocketAddr, TcpListener, TcpStream},
    ops::{Add, Deref},
    path::PathBuf,
    process::{Child, Command},
    thread::sleep,
    time::{Duration, Instant},
};

use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, getpid, kill_process, set_child_subreaper, waitid,
};
use test_support::{signallable, trellis_command::TrellisCommand};

const POLL_EVERY: Duration = Duration::from_millis(10);

/// What a command has used.
#[derive(Clone, Copy)]
pub(crate) struct Cost {
    pub(crate) cpu: Duration,
    wall: Duration,
    /// That of its largest process.
    pub(crate) peak_mb: f64,
}

/// The folder of one round.
pub(crate) struct Project(TrellisCommand);

/// A command that is being measured. Dropping it kills the process.
pub(crate) struct Running {
    child: Option<Child>,
    began: Instant,
    output: tempfile::NamedTempFile,
}

impl Project {
    pub(crate) fn new(command: PathBuf) -> Self {
        // The workers of filters end after their harness, which therefore does not count them.
        set_child_subreaper(Some(getpid())).expect("Linux supports it");
        Self(TrellisCommand::new(command))
    }

    /// Measures a call of Trellis that must pass. Its `arguments` are separated by spaces.
    pub(crate) fn trellis(&self, arguments: &str) -> Cost {
        self.start_trellis(arguments).finish(0)
    }

    /// Measures a scenario with these `steps`.
    pub(crate) fn scenario(&self, steps: &str) -> Cost {
        self.write_scenario(steps);
        self.trellis("test")
    }

    /// Measures a `script` that must pass.
    pub(crate) fn shell(&self, script: &str) -> Cost {
        self.start_shell(script).finish(0)
    }

    pub(crate) fn start_trellis(&self, arguments: &str) -> Running {
        Running::start(self.command(&Vec::from_iter(arguments.split(' '))))
    }

    pub(crate) fn start_shell(&self, script: &str) -> Running {
        let mut shell = signallable("sh");
        shell.args(["-ec", script]).current_dir(self.path(""));
        Running::start(shell)
    }

    /// Starts the server of a `script` that has `ADDRESS` in place of its address.
    pub(crate) fn serve(&self, script: &str) -> (Running, SocketAddr) {
        let address = free_address();
        let server = self.start_shell(&script.replace("ADDRESS", &address.to_string()));
        server.wait_until(|_| TcpStream::connect(address).is_ok());
        (server, address)
    }

    /// Starts a server that responds to everything with this JSON.
    pub(crate) fn nginx(&self, body: &str) -> (Running, SocketAddr) {
        self.serve(&format!(
            "cat > nginx.conf <<'END'\ndaemon off; master_process off; pid pid; events {{}}
            http {{ access_log off; default_type application/json; keepalive_requests 1000000;
                server {{ listen ADDRESS; return 200 '{body}'; }} }}\nEND
            PATH=$PATH:/usr/sbin exec nginx -e stderr -c nginx.conf -p ."
        ))
    }

    /// Measures a scenario with these `steps` for the server at `address`, which they call `PEER`.
    pub(crate) fn scenario_with_peer(&self, address: SocketAddr, steps: &str) -> Cost {
        let application = "image = 'none'\nports.http = 80\nready = ['tcp http']";
        self.write("apps/peer.toml", application);
        self.scenario(&format!(
            "Given external nodes:\n| node | url |\n| PEER | http://{address} |\nAnd the nodes are ready\n{steps}"
        ))
    }
}

impl Deref for Project {
    type Target = TrellisCommand;

    fn deref(&self) -> &TrellisCommand {
        &self.0
    }
}

impl Running {
    fn start(mut command: Command) -> Self {
        let output = tempfile::NamedTempFile::new().expect("a file can be created");
        let file = || output.as_file().try_clone().expect("it is open");
        let began = Instant::now();
        let child = command.stdout(file()).stderr(file()).spawn();
        Self {
            child: Some(child.expect("it is installed")),
            began,
            output,
        }
    }

    fn pid(&self) -> Pid {
        Pid::from_child(self.child.as_ref().expect("it was not reaped"))
    }

    fn output(&self) -> String {
        fs::read_to_string(&self.output).expect("it prints text")
    }

    /// Waits until `holds` is true for its output.
    pub(crate) fn wait_until(&self, holds: impl Fn(&str) -> bool) {
        let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        loop {
            let runs = matches!(waitid(WaitId::Pid(self.pid()), peek), Ok(None));
            let output = self.output();
            if holds(&output) {
                return;
            }
            let has_time = self.began.elapsed() < Duration::from_mins(2);
            assert!(runs && has_time, "it has not got far enough:\n{output}");
            sleep(POLL_EVERY);
        }
    }

    /// Interrupts it, which must give this exit `code`. Its wall time ends now.
    pub(crate) fn interrupt(self, code: i32) -> Cost {
        let wall = self.began.elapsed();
        kill_process(self.pid(), Signal::INT).expect("it is a child");
        let cost = self.finish(code);
        Cost { wall, ..cost }
    }

    /// Waits for its end, which must give this exit `code`.
    pub(crate) fn finish(mut self, code: i32) -> Cost {
        let (status, mut cost) = reap(self.pid());
        self.child = None;
        cost.wall = self.began.elapsed();
        assert_eq!(status, Some(code), "{}", self.output());
        for orphan in trellis_os::children().filter(|it| is_orphan(*it)) {
            cost = cost + reap(orphan).1;
        }
        cost
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

/// The cost of two commands that run at the same time.
impl Add for Cost {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            cpu: self.cpu + other.cpu,
            wall: self.wall.max(other.wall),
            peak_mb: self.peak_mb.max(other.peak_mb),
        }
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [cpu, wall] = [self.cpu, self.wall].map(|it| it.as_secs_f64());
        let peak = self.peak_mb;
        write!(f, "{cpu:7.3} s of CPU time in {wall:6.2} s, {peak:4.0} MB")
    }
}

pub(crate) fn free_address() -> SocketAddr {
    let address = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    address.expect("a port is free")
}

/// The commands of this program share its process group, and the helpers of Trellis have their own.
fn is_orphan(child: Pid) -> bool {
    rustix::process::getpgid(Some(child)).is_ok_and(|it| it != rustix::process::getpgrp())
}

/// Waits for a child, and returns its exit code and what it has used.
#[expect(unsafe_code, reason = "only wait4 returns the usage of one process")]
#[expect(clippy::cast_precision_loss, reason = "the numbers are small")]
fn reap(child: Pid) -> (Option<i32>, Cost) {
    let mut status = 0;
    // SAFETY: `rusage` consists of numbers, and both pointers are valid during the call.
    let usage = unsafe {
        let mut usage = std::mem::zeroed();
        assert!(libc::wait4(child.as_raw_pid(), &raw mut status, 0, &raw mut usage) > 0);
        usage
    };
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    let cost = Cost {
        cpu: Duration::from_secs_f64(seconds(usage.ru_utime) + seconds(usage.ru_stime)),
        wall: Duration::ZERO,
        peak_mb: usage.ru_maxrss as f64 / 1e3,
    };
    let code = libc::WIFEXITED(status).then(|| libc::WEXITSTATUS(status));
    (code, cost)
}
