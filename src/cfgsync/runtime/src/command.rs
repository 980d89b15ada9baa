//! The commands `cfgsync-server` and `cfgsync-client`.

use std::{
    error::Error,
    fmt, fs,
    io::{self, Write as _},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    pin::pin,
    process::{Command, ExitCode},
    time::Duration,
};

use cfgsync_core::{Bundle, NodeRegistration};
use clap::Parser;
use readable::{NodeUrl, in_one_line};
use tokio::{
    net::TcpListener,
    runtime::Runtime,
    signal::unix::{SignalKind, signal},
};

use crate::{ArtifactOutputMap, CfgsyncClient, serve_cfgsync};

/// The server could not serve, or the client got no files.
const EXIT_FAILED: u8 = 1;
/// Arguments, environment or bundle are not valid.
const EXIT_USAGE: u8 = 2;
const EXIT_NOT_WRITTEN: u8 = 3;
const EXIT_NOT_RUN: u8 = 127;
/// The exit code of a process that a signal ended is this plus the number of the signal.
const EXIT_SIGNAL: u8 = 128;

/// The variable with the token, for both commands. Not an argument, because every user of the machine can see those.
const TOKEN: &str = "CFGSYNC_TOKEN";

/// Serves the files of a bundle to its nodes.
///
/// If CFGSYNC_TOKEN is set, clients need the same token.
///
/// Exit code: 0 ended by SIGINT or SIGTERM, 1 cannot serve, 2 invalid arguments or bundle.
#[derive(Debug, Parser)]
#[command(name = "cfgsync-server")]
struct ServerArguments {
    /// YAML file with the files of all nodes.
    bundle: PathBuf,
    /// Give no node its files before all nodes of the bundle have registered.
    #[arg(long)]
    wait_for_all: bool,
    /// Address to listen on; with port 0 the system chooses one.
    #[arg(long, default_value = "127.0.0.1:4400")]
    listen: SocketAddr,
}

/// Registers a node, waits for its files, writes them, and then replaces itself with PROGRAM.
///
/// If the server needs a token, it is read from CFGSYNC_TOKEN.
///
/// Exit code: 0 files written, 1 no files, 2 invalid arguments, 3 files not written, 127 cannot run PROGRAM, 130 and 143 ended by SIGINT and SIGTERM.
#[derive(Debug, Parser)]
#[command(name = "cfgsync-client")]
struct ClientArguments {
    /// URL of the server, such as http://10.0.0.1:4400.
    #[arg(long, env = "CFGSYNC_SERVER", hide_env_values = true)]
    server: String,
    /// Name of the node.
    #[arg(long, env = "CFGSYNC_IDENTIFIER")]
    identifier: String,
    /// Address at which other nodes reach this one [default: the address from which it reaches the server]
    #[arg(long, env = "CFGSYNC_IP")]
    ip: Option<IpAddr>,
    /// JSON metadata of the node for the application.
    #[arg(long, env = "CFGSYNC_METADATA", hide_env_values = true)]
    metadata: Option<String>,
    /// Folder for files without a route.
    #[arg(long, env = "CFGSYNC_OUTPUT_DIR", required_unless_present = "routes")]
    output_dir: Option<PathBuf>,
    /// Targets of single files: path=target, separated by commas.
    #[arg(long, env = "CFGSYNC_ROUTES", value_delimiter = ',', value_parser = route)]
    routes: Vec<(String, PathBuf)>,
    /// How long to wait for the files, in seconds.
    #[arg(long, env = "CFGSYNC_DEADLINE_SECS", default_value_t = 300)]
    deadline_secs: u64,
    /// Program to run, with its arguments.
    #[arg(last = true)]
    program: Vec<String>,
}

fn route(text: &str) -> Result<(String, PathBuf), &'static str> {
    let (path, target) = text.split_once('=').ok_or("expected path=target")?;
    Ok((path.to_owned(), target.into()))
}

/// Runs `cfgsync-server`.
pub fn server_main() -> ExitCode {
    let arguments = ServerArguments::parse();
    let bundle = match read_bundle(&arguments) {
        Ok(bundle) => bundle,
        Err(error) => {
            let bundle = arguments.bundle.display();
            return fail(EXIT_USAGE, format_args!("{bundle}: {error}"));
        }
    };
    in_runtime(async {
        tokio::select! {
            Err(error) = serve(arguments.listen, bundle) => {
                let error = in_one_line(&error);
                fail(EXIT_FAILED, format_args!("cannot serve on {}: {error}", arguments.listen))
            }
            _ = ended_by_signal() => ExitCode::SUCCESS,
        }
    })
}

fn read_bundle(arguments: &ServerArguments) -> Result<Bundle, Box<dyn Error>> {
    let text = fs::read_to_string(&arguments.bundle)?;
    // The file is the user's own, and may be as large as the deployment needs.
    let options = serde_saphyr::options! { with_snippet: false, budget: None };
    let bundle: Bundle = serde_saphyr::from_str_with_options(&text, options)?;
    Ok(if arguments.wait_for_all {
        bundle.wait_for_all()
    } else {
        bundle
    })
}

async fn serve(address: SocketAddr, bundle: Bundle) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    // A closed output must not end the server.
    let _ = writeln!(io::stdout(), "serving on http://{}", listener.local_addr()?);
    serve_cfgsync(listener, bundle, token().as_deref()).await
}

/// Runs `cfgsync-client`.
pub fn client_main() -> ExitCode {
    let arguments = ClientArguments::parse();
    tracing_subscriber::fmt()
        .with_writer(io::stderr)
        .with_target(false)
        // It would panic where stderr is closed.
        .log_internal_errors(false)
        .init();
    if let Err(code) = in_runtime(write_files(&arguments)) {
        return code;
    }
    let Some((program, rest)) = arguments.program.split_first() else {
        return ExitCode::SUCCESS;
    };
    // `exec` returns only if the program cannot be run.
    let error = Command::new(program).args(rest).env_remove(TOKEN).exec();
    fail(EXIT_NOT_RUN, format_args!("cannot run {program}: {error}"))
}

/// Fetches and writes the files of the node. A signal ends the wait at once, but not the writing.
async fn write_files(arguments: &ClientArguments) -> Result<(), ExitCode> {
    let invalid = |error: Box<dyn Error>| fail(EXIT_USAGE, error);
    let server: NodeUrl = arguments
        .server
        .parse()
        // The value is not shown, because it may have a password.
        .map_err(|error| invalid(format!("CFGSYNC_SERVER is not a URL: {error}").into()))?;
    let node = registration(arguments, &server).map_err(invalid)?;
    let mut outputs = ArtifactOutputMap::default();
    for (path, target) in &arguments.routes {
        outputs = outputs.route(path, target);
    }
    if let Some(folder) = &arguments.output_dir {
        outputs = outputs.under(folder);
    }

    let mut client = CfgsyncClient::new(server);
    if let Some(token) = token() {
        client = client
            .with_token(&token)
            .map_err(|error| invalid(error.into()))?;
    }
    let within = Duration::from_secs(arguments.deadline_secs);
    let mut signal = pin!(ended_by_signal());
    let files = tokio::select! {
        files = client.fetch_node_config(&node, within) => files,
        code = &mut signal => return Err(code.into()),
    };
    let files = files.map_err(|error| fail(EXIT_FAILED, in_one_line(&error)))?;
    let written = outputs
        .write(&files)
        .map_err(|error| fail(EXIT_NOT_WRITTEN, in_one_line(&error)))?;
    for target in written {
        print(format_args!("wrote {}", target.display()));
    }
    tokio::select! {
        biased;
        code = &mut signal => Err(code.into()),
        () = std::future::ready(()) => Ok(()),
    }
}

fn registration(
    arguments: &ClientArguments,
    server: &NodeUrl,
) -> Result<NodeRegistration, Box<dyn Error>> {
    let ip = match arguments.ip {
        Some(ip) => ip,
        None => own_address(server).map_err(|error| {
            format!("cannot find the address of this node, set CFGSYNC_IP: {error}")
        })?,
    };
    let mut node = NodeRegistration::new(&arguments.identifier, ip);
    if let Some(metadata) = &arguments.metadata {
        node.metadata = serde_json::from_str(metadata)
            .map_err(|error| format!("CFGSYNC_METADATA is not JSON: {error}"))?;
    }
    Ok(node)
}

/// The address from which this machine reaches `server`. Nothing is sent.
fn own_address(server: &NodeUrl) -> io::Result<IpAddr> {
    let addresses = server.expose().socket_addrs(|| None)?;
    let Some(address) = addresses.first() else {
        return Err(io::Error::other("the server has no address"));
    };
    let any: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(address)?;
    Ok(socket.local_addr()?.ip())
}

fn token() -> Option<String> {
    std::env::var(TOKEN).ok().filter(|token| !token.is_empty())
}

/// Waits for SIGINT or SIGTERM, and returns the exit code for it.
async fn ended_by_signal() -> u8 {
    let wait = async |kind: SignalKind, code: u8| {
        let mut signals = signal(kind).expect("the system delivers these signals");
        signals.recv().await;
        EXIT_SIGNAL + code
    };
    tokio::select! {
        code = wait(SignalKind::interrupt(), 2) => code,
        code = wait(SignalKind::terminate(), 15) => code,
    }
}

fn in_runtime<T>(program: impl Future<Output = T>) -> T {
    let runtime = Runtime::new().expect("the system has threads for a program");
    let result = runtime.block_on(program);
    // Do not wait for a running name look-up.
    runtime.shutdown_background();
    result
}

fn fail(code: u8, message: impl fmt::Display) -> ExitCode {
    print(format_args!("error: {message}"));
    code.into()
}

/// Prints a line on stderr, which may be closed.
fn print(line: fmt::Arguments<'_>) {
    let _ = writeln!(io::stderr(), "{line}");
}
