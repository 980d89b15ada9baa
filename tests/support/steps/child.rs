//! A program as a child process, with its output and exit code. The nodes of a cluster are started by the backend instead.

use std::{
    path::Path,
    process::Stdio,
    str::FromStr,
    sync::Arc,
    time::{Duration, Instant},
};

use regex::Regex;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    process::{Child, Command},
    sync::watch,
    time::timeout,
};
use trellis_harness::phrase::Effect;
use trellis_sessions::{Program, StepError, StepResult};

/// The deadline for a child to end after its scenario.
const END_WITHIN: Duration = Duration::from_secs(10);
/// The deadline for the rest of the output after the end of a child.
const DRAIN_WITHIN: Duration = Duration::from_secs(5);
/// The number of output lines in an error.
const LINES_SHOWN: usize = 60;

/// Runs its arguments with another file system mounted over the folder `$1`, with the options `$2`. Only they see it. Prints the remaining files.
const ON_ANOTHER_DISK: &str = r#"
mount -t tmpfs -o "$2" none "$1" || exit 99
folder=$1; shift 2
"$@"; status=$?
find "$folder" -mindepth 1 -printf 'left behind: %P\n'
exit $status
"#;

/// A program as a child process.
pub(crate) struct ChildProcess {
    /// Its name in messages, such as `the harness`.
    name: String,
    pid: Pid,
    output: watch::Receiver<Arc<String>>,
    exit: watch::Receiver<Option<Exit>>,
    begun: Instant,
}

#[derive(Clone, Copy)]
struct Exit {
    code: Option<i32>,
    took: Duration,
}

/// `program`, with another file system over `folder`.
pub(crate) fn on_another_disk(folder: &Path, options: &str, program: &Path) -> Command {
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "--map-root-user", "sh", "-c", ON_ANOTHER_DISK])
        .arg("sh")
        .arg(folder)
        .arg(options)
        .arg(program);
    command
}

/// The effects of a step that uses [`on_another_disk`]: its scenario is skipped where mounts are forbidden, as in most containers.
pub(crate) fn needs_mounts() -> Vec<Effect> {
    let output = tempfile::tempdir().and_then(|folder| {
        let mut probe = on_another_disk(folder.path(), "size=1m", Path::new("true"));
        probe.as_std_mut().output()
    });
    if output.is_ok_and(|output| output.status.success()) {
        return Vec::new();
    }
    let install = "run as root, or sysctl -w kernel.unprivileged_userns_clone=1";
    let namespace = Program::named("a mount namespace for a small disk", install);
    vec![Effect::Lacks(namespace)]
}

impl ChildProcess {
    /// Starts `command`; messages call it `name`.
    pub(crate) fn start(name: impl Into<String>, command: &mut Command) -> StepResult<Self> {
        let name = name.into();
        let child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            // In its own process group, so that Ctrl-C reaches only this run, which ends its children.
            .process_group(0)
            .spawn()
            .map_err(|error| {
                let program = command.as_std().get_program().display().to_string();
                StepError::from(error).within(format!("cannot start {name} ({program})"))
            })?;
        let pid = child
            .id()
            .and_then(|pid| i32::try_from(pid).ok())
            .and_then(Pid::from_raw);
        let pid =
            pid.ok_or_else(|| StepError::new(format!("{name} ended before it could be watched")))?;
        let begun = Instant::now();
        let (text, output) = watch::channel(Arc::default());
        let (ended, exit) = watch::channel(None);
        tokio::spawn(follow(child, text, ended, begun));
        Ok(Self {
            name,
            pid,
            output,
            exit,
            begun,
        })
    }

    /// The output so far, both streams in the order of arrival.
    pub(crate) fn output(&self) -> Arc<String> {
        Arc::clone(&self.output.borrow())
    }

    pub(crate) fn last_line(&self) -> String {
        self.output()
            .lines()
            .last()
            .unwrap_or("nothing printed yet")
            .to_owned()
    }

    pub(crate) fn exit_code(&self) -> Option<i32> {
        self.exit.borrow().and_then(|exit| exit.code)
    }

    pub(crate) fn took(&self) -> Duration {
        let exit = *self.exit.borrow();
        exit.map_or_else(|| self.begun.elapsed(), |exit| exit.took)
    }

    /// Waits until it has ended.
    pub(crate) async fn ended(&self, within: Duration) -> StepResult {
        let mut exit = self.exit.clone();
        match timeout(within, exit.wait_for(Option::is_some)).await {
            Ok(_) => Ok(()),
            Err(_) => {
                Err(self.error_with_output(&format!("{} did not end within {within:?}", self.name)))
            }
        }
    }

    /// Waits until it has printed `text`.
    pub(crate) async fn prints(&self, text: &str, within: Duration) -> StepResult {
        let mut output = self.output.clone();
        let wait = output.wait_for(|output| output.contains(text));
        let name = &self.name;
        match timeout(within, wait).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => {
                Err(self.error_with_output(&format!("{name} ended without printing {text:?}")))
            }
            Err(_) => {
                Err(self
                    .error_with_output(&format!("{name} did not print {text:?} within {within:?}")))
            }
        }
    }

    /// Waits until the output matches `pattern`, and returns the number in its first group.
    pub(crate) async fn prints_number<T: FromStr>(
        &self,
        pattern: &Regex,
        within: Duration,
    ) -> StepResult<T> {
        let number = |output: &str| pattern.captures(output)?.get(1)?.as_str().parse().ok();
        let mut output = self.output.clone();
        let wait = output.wait_for(|output| number(output).is_some());
        let printed = match timeout(within, wait).await {
            Ok(Ok(output)) => number(&output),
            _ => None,
        };
        printed.ok_or_else(|| {
            let name = &self.name;
            self.error_with_output(&format!("{name} did not print {pattern} within {within:?}"))
        })
    }

    pub(crate) fn kill(&self) -> StepResult {
        Ok(kill_process(self.pid, Signal::KILL)?)
    }

    pub(crate) fn interrupt(&self) -> StepResult {
        Ok(kill_process(self.pid, Signal::INT)?)
    }

    /// An error with the end of the output.
    pub(crate) fn error_with_output(&self, text: &str) -> StepError {
        let output = self.output();
        let lines: Vec<&str> = output.lines().collect();
        let shown = lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n  | ");
        StepError::new(format!("{text}; it printed:\n  | {shown}"))
    }

    /// Interrupts it, and kills it after a deadline.
    pub(crate) async fn end(self) {
        if self.exit.borrow().is_some() {
            return;
        }
        // An error means that it has ended already.
        let _ = self.interrupt();
        if self.ended(END_WITHIN).await.is_err() {
            let _ = self.kill();
        }
    }
}

/// Follows a child to its end. Publishes the exit after the output is complete.
async fn follow(
    mut child: Child,
    output: watch::Sender<Arc<String>>,
    ended: watch::Sender<Option<Exit>>,
    begun: Instant,
) {
    let stdout = child.stdout.take().map(|stream| read(stream, &output));
    let stderr = child.stderr.take().map(|stream| read(stream, &output));
    let mut streams = std::pin::pin!(async {
        if let (Some(stdout), Some(stderr)) = (stdout, stderr) {
            futures::join!(stdout, stderr);
        }
    });
    let status = tokio::select! {
        status = child.wait() => {
            // A grandchild may keep the streams open.
            let _ = timeout(DRAIN_WITHIN, streams).await;
            status
        }
        () = &mut streams => child.wait().await,
    };
    let code = status.ok().and_then(|status| status.code());
    ended.send_replace(Some(Exit {
        code,
        took: begun.elapsed(),
    }));
}

async fn read(mut stream: impl AsyncRead + Unpin, output: &watch::Sender<Arc<String>>) {
    let mut buffer = vec![0; 8192];
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        let text = String::from_utf8_lossy(&buffer[..length]);
        output.send_modify(|all| Arc::make_mut(all).push_str(&text));
    }
}
