//! The two commands: output, files and exit codes.

use std::{
    fs,
    io::{BufRead as _, BufReader},
    net::TcpListener,
    path::Path,
    process::{Child, Command, Output, Stdio},
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};

const SERVER: &str = env!("CARGO_BIN_EXE_cfgsync-server");
const CLIENT: &str = env!("CARGO_BIN_EXE_cfgsync-client");

const BUNDLE: &str = "
nodes:
  - identifier: node-1
    files: [{path: node.yaml, content: 'id: 1', mode: '0600'}]
";

/// A server that is killed with the test.
struct Server {
    child: Child,
    url: String,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn server(folder: &Path, bundle: &str, address: &str) -> Command {
    let path = folder.join("bundle.yaml");
    fs::write(&path, bundle).unwrap();
    let mut command = Command::new(SERVER);
    command.arg(path).args(["--listen", address]);
    command
}

fn serve(folder: &Path, bundle: &str, token: &str) -> Server {
    let mut child = server(folder, bundle, "127.0.0.1:0")
        .env("CFGSYNC_TOKEN", token)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap())
        .read_line(&mut line)
        .unwrap();
    let url = line.trim().strip_prefix("serving on ").expect(&line);
    Server {
        url: url.to_owned(),
        child,
    }
}

fn client(url: &str, output: &Path, variables: &[(&str, &str)], program: &[&str]) -> Output {
    client_command(url, output, variables, program)
        .output()
        .unwrap()
}

fn client_command(
    url: &str,
    output: &Path,
    variables: &[(&str, &str)],
    program: &[&str],
) -> Command {
    let mut command = Command::new(CLIENT);
    command
        .env_clear()
        .env("CFGSYNC_SERVER", url)
        .env("CFGSYNC_IDENTIFIER", "node-1")
        .env("CFGSYNC_OUTPUT_DIR", output)
        .env("CFGSYNC_DEADLINE_SECS", "20")
        .envs(variables.iter().copied());
    if !program.is_empty() {
        command.arg("--").args(program);
    }
    command
}

fn errors(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn the_client_runs_the_program_with_its_files_in_place() {
    let (home, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = serve(home.path(), BUNDLE, "");
    let file = out.path().join("node.yaml");
    let script = format!("cat {}; exit 7", file.display());
    let done = client(&server.url, out.path(), &[], &["/bin/sh", "-c", &script]);
    assert_eq!(done.status.code(), Some(7), "{}", errors(&done));
    assert_eq!(String::from_utf8_lossy(&done.stdout), "id: 1");

    let missing = client(&server.url, out.path(), &[], &["/no/such/program"]);
    assert_eq!(missing.status.code(), Some(127));
    assert!(errors(&missing).contains("cannot run /no/such/program"));
}

#[test]
fn single_files_can_have_a_route() {
    let (home, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = serve(home.path(), BUNDLE, "");
    let target = out.path().join("etc/config.yaml");
    let route = format!("node.yaml={}", target.display());
    let done = client(&server.url, out.path(), &[("CFGSYNC_ROUTES", &route)], &[]);
    assert_eq!(done.status.code(), Some(0), "{}", errors(&done));
    assert_eq!(fs::read_to_string(target).unwrap(), "id: 1");
}

#[test]
fn a_server_with_a_token_serves_clients_with_it_and_the_program_does_not_get_it() {
    let (home, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = serve(home.path(), BUNDLE, "sesame");
    let without = client(&server.url, out.path(), &[], &[]);
    assert_eq!(without.status.code(), Some(1));
    assert!(errors(&without).contains("401"), "{}", errors(&without));
    assert_eq!(fs::read_dir(out.path()).unwrap().count(), 0);

    let variables = [("CFGSYNC_TOKEN", "sesame"), ("OTHER", "kept")];
    let done = client(&server.url, out.path(), &variables, &["/usr/bin/env"]);
    assert_eq!(done.status.code(), Some(0), "{}", errors(&done));
    let environment = String::from_utf8_lossy(&done.stdout);
    assert!(environment.contains("OTHER=kept"));
    assert!(!environment.contains("sesame") && !errors(&done).contains("sesame"));
}

/// How many files are written while a signal comes.
const MANY: usize = 300;

#[test]
fn a_signal_does_not_interrupt_the_writing_of_files() {
    let (home, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let content = "x".repeat(50_000);
    let file = |index| format!("      - {{path: 'file-{index:03}', content: '{content}'}}\n");
    let files: String = (0..MANY).map(file).collect();
    let bundle = format!("nodes:\n  - identifier: node-1\n    files:\n{files}");
    let server = serve(home.path(), &bundle, "");
    let count = || fs::read_dir(out.path()).unwrap().count();

    let mut command = client_command(&server.url, out.path(), &[], &["/bin/false"]);
    let mut client = command.stderr(Stdio::null()).spawn().unwrap();
    let begun = Instant::now();
    while count() == 0 {
        assert!(begun.elapsed() < Duration::from_secs(30), "no file came");
        std::thread::yield_now();
    }
    kill_process(Pid::from_child(&client), Signal::TERM).unwrap();
    assert_eq!(client.wait().unwrap().code(), Some(143));
    assert_eq!(count(), MANY);
    assert!(out.path().join("file-000").exists());
}

#[test]
fn a_client_without_files_reports_the_last_state() {
    let out = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    drop(listener);
    let deadline = [("CFGSYNC_DEADLINE_SECS", "1")];
    let done = client(&format!("http://{address}"), out.path(), &deadline, &[]);
    assert_eq!(done.status.code(), Some(1));
    let text = errors(&done);
    assert!(text.contains("no files for \"node-1\" within 1s"), "{text}");
    assert!(text.contains("Connection refused"), "{text}");
}

#[test]
fn files_that_cannot_be_written_have_their_own_exit_code() {
    let (home, out) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let server = serve(home.path(), BUNDLE, "");
    fs::create_dir(out.path().join("node.yaml")).unwrap();
    let done = client(&server.url, out.path(), &[], &[]);
    assert_eq!(done.status.code(), Some(3), "{}", errors(&done));
    assert!(errors(&done).contains("node.yaml"), "{}", errors(&done));
}

#[test]
fn an_invalid_environment_is_refused_without_its_secrets() {
    let out = tempfile::tempdir().unwrap();
    for (url, variable, value, reason) in [
        (
            "http://user:hunter2@",
            "OTHER",
            "",
            "CFGSYNC_SERVER is not a URL",
        ),
        (
            "http://[::1]:1",
            "CFGSYNC_TOKEN",
            "hunter2\nx",
            "a header cannot have",
        ),
        ("http://[::1]:1", "CFGSYNC_IP", "here", "invalid IP address"),
        (
            "http://[::1]:1",
            "CFGSYNC_METADATA",
            "{\"a\": hunter2}",
            "CFGSYNC_METADATA is not JSON",
        ),
    ] {
        let done = client(url, out.path(), &[(variable, value)], &[]);
        let text = errors(&done);
        assert_eq!(done.status.code(), Some(2), "{text}");
        assert!(text.contains(reason) && !text.contains("hunter2"), "{text}");
    }
}

#[test]
fn a_server_that_cannot_serve_reports_the_reason() {
    let home = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let done = server(home.path(), BUNDLE, &address).output().unwrap();
    assert_eq!(done.status.code(), Some(1));
    let text = errors(&done);
    assert!(
        text.contains(&format!("cannot serve on {address}")),
        "{text}"
    );

    let twice = "nodes: [{identifier: a}, {identifier: a}]";
    let done = server(home.path(), twice, "[::1]:0").output().unwrap();
    assert_eq!(done.status.code(), Some(2));
    let text = errors(&done);
    assert!(
        text.contains("bundle.yaml") && text.contains("\"a\" is listed twice"),
        "{text}"
    );
}
