//! Problems with the Docker engine itself. They need an engine of their own, or none.

use std::{
    fs::{self, File, Permissions},
    io::{BufRead as _, BufReader, Read as _, Write as _},
    os::unix::{
        fs::{MetadataExt as _, PermissionsExt as _},
        net::UnixListener,
        process::CommandExt as _,
    },
    path::Path,
    process::{Child, Command, Stdio},
    thread,
};

use deployer_contract::{copy_program, is_selected, skip, until};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use trellis_bootstrap::{Deployer as _, known_runs};
use trellis_docker::DockerDeployer;

const PROGRAM: &str = env!("CARGO_BIN_EXE_contract-program");

/// The output of the backend check for the engine at `socket`.
fn checked(program: &mut Command, socket: &Path) -> String {
    let host = format!("unix://{}", socket.display());
    let output = program
        .args(["check", "docker"])
        .env("DOCKER_HOST", &host)
        .output()
        .unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(2), "{text}");
    text
}

fn is_root() -> bool {
    fs::metadata("/proc/self").unwrap().uid() == 0
}

#[test]
fn a_missing_engine_is_an_error_with_advice() {
    let text = checked(&mut Command::new(PROGRAM), Path::new("/nonexistent.sock"));
    assert!(
        text.contains("unix:///nonexistent.sock") && text.contains("start Docker"),
        "{text}"
    );
}

#[test]
fn a_socket_without_permission_is_an_error_with_advice() {
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
    let socket = folder.path().join("docker.sock");
    let _listener = UnixListener::bind(&socket).unwrap();
    fs::set_permissions(&socket, Permissions::from_mode(0o000)).unwrap();
    // Another user may not be able to read the build folder.
    let program = folder.path().join("program");
    copy_program(PROGRAM, &program);
    let mut program = Command::new(program);
    if is_root() {
        // Root ignores permissions.
        program.uid(65534).gid(65534);
    }
    let text = checked(&mut program, &socket);
    assert!(text.contains("usermod -aG docker"), "{text}");
}

#[test]
fn an_old_engine_is_an_error_with_advice() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("docker.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    // Ends with the test program.
    thread::spawn(move || {
        for client in listener.incoming() {
            let mut client = client.unwrap();
            let _ = client.read(&mut [0; 4096]);
            let body = r#"{"ApiVersion":"1.40","Version":"19.03.15"}"#;
            let length = body.len();
            let head = format!(
                "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
            );
            let _ = client.write_all((head + body).as_bytes());
        }
    });
    let text = checked(&mut Command::new(PROGRAM), &socket);
    assert!(
        text.contains("1.40") && text.contains("update to Docker 20.10"),
        "{text}"
    );
}

/// An engine with its own network, processes and disk. Everything in it ends when this is dropped.
struct Engine {
    folder: TempDir,
    process: Child,
}

const START: &str = r#"
ip link set lo up
mkdir -p data
[ -z "$DISK" ] || mount -t tmpfs -o size="$DISK" none data
rm -f pid
exec dockerd --host "unix://$PWD/docker.sock" --data-root "$PWD/data" --exec-root "$PWD/exec" \
    --pidfile "$PWD/pid" --bridge none --iptables=false \
    --containerd-namespace trellis-test --containerd-plugins-namespace trellis-test-plugins
"#;

impl Engine {
    /// `disk` is the size of its disk, such as `20m`, or empty for that of this machine. None without root or Docker, except in CI.
    async fn start(disk: &str) -> Option<Self> {
        let is_possible = is_root() && Command::new("dockerd").arg("--version").output().is_ok();
        if !is_possible {
            skip("cannot start a Docker engine; run as root, after apt-get install docker.io");
        }
        if !is_possible || !is_selected() {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let process = Self::spawn(folder.path(), disk).await;
        Some(Self { folder, process })
    }

    async fn spawn(folder: &Path, disk: &str) -> Child {
        let log = File::create(folder.join("log")).unwrap();
        let process = Command::new("unshare")
            .args(["--net", "--mount", "--pid", "--fork", "--mount-proc"])
            .args(["sh", "-c", START])
            .env("DISK", disk)
            .current_dir(folder)
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let socket = folder.join("docker.sock");
        until("the engine to listen", || socket.exists().then_some(())).await;
        process
    }

    /// Sends a signal to the engine and waits for its end.
    fn end(&mut self, signal: Signal) {
        let unshare = self.process.id();
        let children = format!("/proc/{unshare}/task/{unshare}/children");
        let engine = fs::read_to_string(children).unwrap_or_default();
        let engine = engine.trim().parse().ok().and_then(Pid::from_raw);
        if let Some(engine) = engine {
            let _ = kill_process(engine, signal);
        }
        let _ = self.process.wait();
        let _ = fs::remove_file(self.folder.path().join("docker.sock"));
    }

    /// A harness with one node on this engine, and its output.
    fn watch_node(&self, state: &Path) -> (Child, impl Iterator<Item = String> + use<>) {
        watch_node(state, ("DOCKER_HOST", &self.host()))
    }

    fn host(&self) -> String {
        format!("unix://{}/docker.sock", self.folder.path().display())
    }
}

/// A harness with one node on the engine that `variable` selects, and its output.
fn watch_node(
    state: &Path,
    variable: (&str, &str),
) -> (Child, impl Iterator<Item = String> + use<>) {
    let mut harness = Command::new(PROGRAM)
        .args(["watch", "docker"])
        .arg(state)
        .env_remove("DOCKER_HOST")
        .env_remove("DOCKER_CONTEXT")
        .env(variable.0, variable.1)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(harness.stdout.take().unwrap()).lines();
    (harness, lines.map(Result::unwrap))
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.end(Signal::KILL);
    }
}

#[tokio::test]
async fn a_restart_of_the_engine_is_the_reason_for_the_end_of_a_node() {
    let Some(mut engine) = Engine::start("").await else {
        return;
    };
    let state = tempfile::tempdir().unwrap();
    let (mut harness, mut output) = engine.watch_node(state.path());
    assert_eq!(output.next().as_deref(), Some("started"));
    engine.end(Signal::TERM);
    engine.process = Engine::spawn(engine.folder.path(), "").await;
    let end = output.next().unwrap();
    assert!(end.ends_with(": the Docker engine was restarted"), "{end}");
    assert!(harness.wait().unwrap().success(), "everything was removed");
}

#[tokio::test]
async fn a_full_disk_of_the_engine_is_an_error_with_advice() {
    let Some(engine) = Engine::start("16m").await else {
        return;
    };
    let state = tempfile::tempdir().unwrap();
    let (mut harness, mut output) = engine.watch_node(state.path());
    let error = output.next().unwrap();
    assert!(
        error.contains("no space left on device") && error.contains("docker system prune"),
        "{error}"
    );
    assert!(harness.wait().unwrap().success(), "everything was removed");
}

fn docker(config: &Path, args: &[&str]) -> String {
    let mut docker = Command::new("docker");
    docker.env_remove("DOCKER_HOST").arg("--config").arg(config);
    let output = docker.args(args).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// A configuration of `docker` whose current context has the engine at `host`.
fn context(host: &str) -> TempDir {
    let (config, host) = (tempfile::tempdir().unwrap(), format!("host={host}"));
    docker(
        config.path(),
        &["context", "create", "own", "--docker", &host],
    );
    docker(config.path(), &["context", "use", "own"]);
    config
}

#[tokio::test]
async fn nodes_run_in_the_context_of_the_user_and_are_reaped_without_it() {
    let Some(engine) = Engine::start("").await else {
        return;
    };
    let (config, state) = (context(&engine.host()), tempfile::tempdir().unwrap());
    let containers = || docker(config.path(), &["ps", "--all", "--quiet"]);
    let variable = ("DOCKER_CONFIG", config.path().to_str().unwrap());
    let (mut harness, mut output) = watch_node(state.path(), variable);
    assert_eq!(output.next().as_deref(), Some("started"));
    harness.kill().unwrap();
    harness.wait().unwrap();
    assert_eq!(containers().lines().count(), 1);
    let abandoned = || known_runs(state.path()).unwrap().abandoned.pop();
    let run = until("the ledger to be free", abandoned).await;
    DockerDeployer::default().reap(&run).await.unwrap();
    assert_eq!(containers(), "");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_context_without_a_socket_is_reached_through_the_docker_command() {
    let Some(engine) = Engine::start("").await else {
        return;
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let config = context(&format!("tcp://{}", listener.local_addr().unwrap()));
    let socket = engine.folder.path().join("docker.sock");
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = tokio::net::UnixStream::connect(&socket).await.unwrap();
            tokio::spawn(
                async move { tokio::io::copy_bidirectional(&mut client, &mut server).await },
            );
        }
    });
    let state = tempfile::tempdir().unwrap();
    let variable = ("DOCKER_CONFIG", config.path().to_str().unwrap());
    let (mut harness, mut output) = watch_node(state.path(), variable);
    assert_eq!(output.next().as_deref(), Some("started"));
    let container = docker(config.path(), &["ps", "--quiet"]);
    docker(config.path(), &["kill", container.trim()]);
    let end = "terminated from outside: another client of Docker sent signal 9 to its container";
    assert_eq!(output.next().unwrap(), end);
    assert!(harness.wait().unwrap().success(), "everything was removed");
}
