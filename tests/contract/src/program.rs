//! The test program: a node that executes requests, or a harness that is killed by a test.

use std::{
    env, fs,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    sync::Arc,
    time::Duration,
};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    signal::unix::{SignalKind, signal},
    time::timeout,
};
use trellis_bootstrap::{
    ArtifactFile, Deployer, NodeControl, ProviderError, RunLedger, in_one_line,
};
use trellis_docker::Images;
use trellis_domain::Operation;

use crate::{
    cluster::{RUN, TestNode, ask, http, node, permit, request, serve, unique},
    datagrams,
};

/// Runs as a node, or as a harness with nodes on one of `deployers`, depending on the arguments.
///
/// # Panics
/// When the arguments are wrong or the harness fails.
pub fn program(deployers: &[&dyn Deployer]) -> ExitCode {
    let args: Vec<String> = env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let on = |name| {
        let mut deployers = deployers.iter();
        let found = deployers.find(|deployer| deployer.name() == name);
        *found.expect("the test names a backend")
    };
    if let ["as", user, rest @ ..] = &args[..] {
        // Like the entry points that start as root.
        let user = user.parse().expect("the test gives a number");
        let mut program = Command::new(env::current_exe().expect("the program has a path"));
        panic!("{}", program.args(rest).uid(user).gid(user).exec());
    }
    let runtime = tokio::runtime::Runtime::new().expect("the system has threads");
    match args[..] {
        ["node", listen, config, data, mode] => {
            runtime.block_on(run_node(listen, config.as_ref(), data.as_ref(), mode))
        }
        ["init", data, code] => initialise(data.as_ref(), code),
        ["harness", backend, run, state] => {
            runtime.block_on(run_harness(on(backend), run, state.into()))
        }
        ["watch", backend, state] => runtime.block_on(watch_node(on(backend), state.as_ref())),
        ["push", registry, program] => {
            let images = Images::new(true, Some(registry.to_owned()));
            let pushed = runtime.block_on(images.build(program.as_ref()));
            say(&pushed.map_or_else(|error| error, |pushed| pushed.image));
            ExitCode::SUCCESS
        }
        ["check", backend] => match runtime.block_on(on(backend).check()) {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                say(&error.to_string());
                ExitCode::from(2)
            }
        },
        _ => panic!("unknown arguments {args:?}"),
    }
}

/// Writes a line to the standard output, and ignores errors.
fn say(line: &str) {
    use std::io::Write as _;
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// The number of lines that [`initialise`] writes before its last one.
pub(crate) const INIT_LINES: usize = 2000;

/// Appends `code` to a data file, writes many lines, and ends at once with that code.
fn initialise(data: &Path, code: &str) -> ExitCode {
    let file = data.join("sub/seed");
    let seed = fs::read_to_string(&file).expect("the test wrote the file");
    fs::write(&file, format!("{seed}+{code}")).expect("the node can change its data");
    for number in 0..INIT_LINES {
        say(&format!("line {number}"));
    }
    say(&format!("initialised {code}"));
    ExitCode::from(code.parse::<u8>().expect("the test gives a code"))
}

/// A node that answers one request per connection. A stubborn node ignores SIGTERM.
async fn run_node(listen: &str, config: &Path, data: &Path, mode: &str) -> ExitCode {
    let mut terminate = signal(SignalKind::terminate()).expect("the system has signals");
    let mut interrupt = signal(SignalKind::interrupt()).expect("the system has signals");
    let listener = TcpListener::bind(listen).await.expect("the port is free");
    say("up");
    loop {
        tokio::select! {
            _ = terminate.recv() => if mode != "stubborn" {
                say("bye");
                return ExitCode::SUCCESS;
            },
            _ = interrupt.recv() => {
                say("interrupted");
                return ExitCode::SUCCESS;
            },
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { continue };
                // The client may disconnect.
                let _ = answer(stream, config, data).await;
            }
        }
    }
}

async fn answer(mut stream: TcpStream, config: &Path, data: &Path) -> std::io::Result<()> {
    let mut request = String::new();
    BufReader::new(&mut stream).read_line(&mut request).await?;
    let words: Vec<&str> = request.split_whitespace().collect();
    let read = |path: PathBuf| fs::read_to_string(path).unwrap_or_else(|error| error.to_string());
    let answer = match words[..] {
        ["ping"] => "pong".to_owned(),
        ["program"] => {
            let program = env::current_exe()?;
            let name = program.file_name().unwrap_or_default();
            name.display().to_string()
        }
        ["config", file] => read(config.join(file)),
        ["data", file] => read(data.join(file)),
        ["write", file, text] => {
            fs::write(data.join(file), text)?;
            "written".to_owned()
        }
        ["say", line] => {
            say(line);
            "said".to_owned()
        }
        ["ask", address, request] => ask(address, request).await?,
        ["try", address] => match timeout(Duration::from_secs(1), ask(address, "ping")).await {
            Ok(answer) => answer.unwrap_or_else(|error| error.to_string()),
            Err(_) => "timed out".to_owned(),
        },
        ["receive-batches", address] => datagrams::receive_from(address).await?,
        ["send-batch", address] => datagrams::send_to(address).await?,
        ["end", code] => {
            stream.write_all(b"ended").await?;
            stream.shutdown().await?;
            std::process::exit(code.parse().unwrap_or(1));
        }
        ["abort"] => {
            stream.write_all(b"aborted").await?;
            stream.shutdown().await?;
            std::process::abort();
        }
        ["fill", bytes] => {
            let bytes = bytes.parse().unwrap_or_default();
            // The kernel allocates pages on the first write.
            let filled = vec![1_u8; bytes];
            std::hint::black_box(&filled);
            "filled".to_owned()
        }
        _ => format!("unknown request {words:?}"),
    };
    stream.write_all(answer.as_bytes()).await
}

/// A harness with three nodes, one of them paused and one with saved data. Runs until it is killed.
async fn run_harness(deployer: &dyn Deployer, run: &str, state: PathBuf) -> ExitCode {
    let control = open(deployer, run, &state).await;
    for name in ["NODE_1", "NODE_2", "NODE_3"] {
        let running = start(&*control, name, run).await.expect("it starts");
        running.ask("ping").await;
        say(&running.address.to_string());
    }
    let stop = permit("NODE_2", Operation::Stop);
    control.stop(&stop, crate::SOON).await.expect("it ends");
    let save = permit("NODE_2", Operation::SaveData);
    control.save_data(&save, "kept").await.expect("it is down");
    let pause = permit("NODE_3", Operation::Pause);
    control.pause(&pause).await.expect("it runs");
    say("ready");
    std::future::pending().await
}

/// A harness with one node. Prints `started`, then the end of the node, or why it did not start.
async fn watch_node(deployer: &dyn Deployer, state: &Path) -> ExitCode {
    let run = unique("watch");
    let control = open(deployer, &run, state).await;
    let started = start(&*control, "NODE_1", &run).await;
    if let Err(error) = started {
        say(&in_one_line(&error));
    } else {
        say("started");
        say(&control.exited(&node("NODE_1")).await.status);
    }
    control.teardown().await.expect("the backend works");
    ExitCode::SUCCESS
}

/// Opens a cluster with its files in `state`.
async fn open(deployer: &dyn Deployer, run: &str, state: &Path) -> Arc<dyn NodeControl> {
    let id = run.parse().expect("the test gives a valid id");
    let ledger = RunLedger::open(state, id).expect("the folder can be written");
    let request = request(
        &Arc::new(ledger),
        &state.join("cluster"),
        &state.join("logs"),
    );
    deployer.open(request).await.expect("the backend works")
}

/// Starts a node that runs this program.
async fn start(
    control: &dyn NodeControl,
    name: &str,
    run: &str,
) -> Result<TestNode, ProviderError> {
    let name = node(name);
    let placement = control.place(&name, &[http()]).await?;
    let files = [ArtifactFile::new(RUN, run)];
    control.configure(&name, &files).await?;
    let program = env::current_exe().expect("the program has a path");
    let command = serve(&program, &placement, "obedient");
    let instance = control.launch(&name, &command).await?;
    Ok(TestNode::new(run, &placement, &instance))
}
