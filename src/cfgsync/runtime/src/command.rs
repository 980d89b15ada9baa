//! The commands `cfgsync-server` and `cfgsync-client`.
//!
//! A signal ends the wait of the client at once. If it comes while files are written, the client finishes writing and does not run its program. That program does not get `CFGSYNC_TOKEN`.

use std::{
    env,
    error::Error,
    ffi::OsString,
    fmt,
    io::{self, Write as _},
    net::SocketAddr,
    os::unix::process::CommandExt as _,
    path::PathBuf,
    pin::pin,
    process::{Command, ExitCode},
};

use cfgsync_core::{CfgsyncServerState, ClientError, NodeArtifactsBundle, listen, serve_cfgsync};
use clap::Parser;
use readable::in_one_line;
use thiserror::Error;
use tokio::{
    runtime::Runtime,
    signal::unix::{SignalKind, signal},
};
use tracing_subscriber::EnvFilter;

use crate::{
    CfgsyncServerConfig, EnvironmentError, FetchError,
    environment::{ClientSettings, TOKEN, token_from_env},
    fetch_and_write_with,
};

/// The server could not serve, or the client got no files.
const EXIT_FAILED: u8 = 1;
/// Arguments, environment, configuration or bundle are not valid.
const EXIT_USAGE: u8 = 2;
const EXIT_NOT_WRITTEN: u8 = 3;
const EXIT_NOT_RUN: u8 = 127;
/// The exit code of a process that a signal ended is this plus the number of the signal.
const EXIT_SIGNAL: u8 = 128;

/// Serves the files of a bundle to its nodes.
///
/// If CFGSYNC_TOKEN or CFGSYNC_TOKEN_FILE is set, clients need the same token. An address other
/// than loopback needs a token, or --public.
///
/// Exit code: 0 ended by SIGINT or SIGTERM, 1 cannot serve, 2 invalid arguments, configuration or bundle.
#[derive(Debug, Parser)]
#[command(name = "cfgsync-server")]
struct ServerArguments {
    /// YAML file with the files of all nodes.
    #[arg(required_unless_present = "config")]
    bundle: Option<PathBuf>,
    /// Give no node its files before all nodes of the bundle have registered.
    #[arg(long)]
    wait_for_all: bool,
    /// Address to listen on; with port 0 the system chooses one.
    #[arg(long, default_value = "127.0.0.1:4400")]
    listen: SocketAddr,
    /// The files contain no secrets, so any address may serve them without a token.
    #[arg(long)]
    public: bool,
    /// YAML file that names the bundle, the address and the token file, instead of the arguments above.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["bundle", "wait_for_all", "listen", "public"])]
    config: Option<PathBuf>,
    /// Check the configuration, the bundle and the token, and exit without serving.
    #[arg(long)]
    check: bool,
}

/// Registers a node, waits for its files, writes them, and then replaces itself with PROGRAM.
///
/// If the server needs a token, it is read from CFGSYNC_TOKEN, or from the file that CFGSYNC_TOKEN_FILE names.
/// CFGSYNC_METADATA_FILE names a file with the metadata.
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
    ip: Option<String>,
    /// JSON metadata of the node for the application.
    #[arg(long, env = "CFGSYNC_METADATA", hide_env_values = true)]
    metadata: Option<String>,
    /// Folder for files without a route.
    #[arg(long, env = "CFGSYNC_OUTPUT_DIR", required_unless_present = "routes")]
    output_dir: Option<OsString>,
    /// Targets of single files: path=target, separated by commas or line ends.
    #[arg(long, env = "CFGSYNC_ROUTES")]
    routes: Vec<String>,
    /// How long to wait for the files, in seconds.
    #[arg(long, env = "CFGSYNC_DEADLINE_SECS", default_value = "300")]
    deadline_secs: String,
    /// Program to run, with its arguments.
    #[arg(last = true)]
    program: Vec<String>,
}

impl ClientArguments {
    /// The value of a variable; its argument takes precedence.
    fn variable(&self, name: &str) -> Option<OsString> {
        let text = match name {
            "CFGSYNC_SERVER" => self.server.clone(),
            "CFGSYNC_IDENTIFIER" => self.identifier.clone(),
            "CFGSYNC_IP" => self.ip.clone()?,
            "CFGSYNC_METADATA" => self.metadata.clone()?,
            "CFGSYNC_ROUTES" => self.routes.join(","),
            "CFGSYNC_DEADLINE_SECS" => self.deadline_secs.clone(),
            "CFGSYNC_OUTPUT_DIR" => return self.output_dir.clone(),
            _ => return env::var_os(name),
        };
        Some(text.into())
    }
}

/// Why [`run_cfgsync_client_from_env`] wrote no files.
#[derive(Debug, Error)]
pub enum ClientRunError {
    /// The variables are not valid.
    #[error(transparent)]
    Environment(#[from] EnvironmentError),
    /// The files could not be fetched or written.
    #[error(transparent)]
    Fetch(#[from] FetchError),
}

/// Reads the variables of `cfgsync-client`, waits for the files of the node, writes them, and returns their paths.
///
/// The state of the wait is printed on stderr.
///
/// # Errors
/// [`ClientRunError`].
pub async fn run_cfgsync_client_from_env() -> Result<Vec<PathBuf>, ClientRunError> {
    let ClientSettings {
        client,
        registration,
        outputs,
        within,
    } = ClientSettings::read(&|name| env::var_os(name))?;
    let client = client.with_progress(|progress| {
        print(format_args!(
            "{} waits: {}",
            progress.identifier, progress.state
        ));
    });
    Ok(fetch_and_write_with(&client, &registration, within, &outputs).await?)
}

/// Runs `cfgsync-server`.
pub fn server_main() -> ExitCode {
    let arguments = ServerArguments::parse();
    let (address, state) = match load(&arguments) {
        Ok(_) if arguments.check => return ExitCode::SUCCESS,
        Ok(loaded) => loaded,
        Err(error) => return fail(EXIT_USAGE, in_one_line(&*error)),
    };
    init_log(EnvFilter::try_from_default_env().unwrap_or_else(|_| "warn".into()));
    match in_runtime(serve(address, state)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let error = in_one_line(&error);
            fail(
                EXIT_FAILED,
                format_args!("cannot serve on {address}: {error}"),
            )
        }
    }
}

fn load(arguments: &ServerArguments) -> Result<(SocketAddr, CfgsyncServerState), Box<dyn Error>> {
    let (address, mut state, has_token_file) = if let Some(path) = &arguments.config {
        let config = CfgsyncServerConfig::from_file(path)?;
        (
            config.address(),
            config.state()?,
            config.token_file.is_some(),
        )
    } else {
        let path = arguments.bundle.as_ref();
        let path = path.expect("clap requires it without a configuration");
        let mut bundle = NodeArtifactsBundle::from_file(path)?;
        if arguments.wait_for_all {
            bundle = bundle.wait_for_all();
        }
        let mut state = CfgsyncServerState::for_deployment(bundle);
        if arguments.public {
            state = state.with_public_files();
        }
        (arguments.listen, state, false)
    };
    if !has_token_file && let Some(token) = token_from_env()? {
        state = state.with_bearer_token(token);
    }
    state.check_address(address).map_err(|error| {
        let public = if arguments.config.is_some() {
            "add `public: true` to the configuration"
        } else {
            "pass --public"
        };
        format!(
            "{error}; set {TOKEN} for the server and its clients, or {public} if no file is secret"
        )
    })?;
    Ok((address, state))
}

async fn serve(address: SocketAddr, state: CfgsyncServerState) -> io::Result<()> {
    let listener = listen(address)?;
    // A closed output must not end the server.
    let _ = writeln!(io::stdout(), "serving on http://{}", listener.local_addr()?);
    let signal = async {
        ended_by_signal().await;
    };
    serve_cfgsync(listener, state, signal).await
}

/// Runs `cfgsync-client`.
pub fn client_main() -> ExitCode {
    let arguments = ClientArguments::parse();
    init_log("info".into());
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
    let settings = ClientSettings::read(&|name| arguments.variable(name));
    let settings = settings.map_err(|error| fail(EXIT_USAGE, error))?;
    let mut signal = pin!(ended_by_signal());
    let payload = tokio::select! {
        payload = settings.client.wait_for_node_config(&settings.registration, settings.within) => payload,
        code = &mut signal => return Err(code.into()),
    };
    let payload = payload.map_err(|error| match error {
        ClientError::Token => fail(EXIT_USAGE, error),
        _ => fail(EXIT_FAILED, in_one_line(&error)),
    })?;
    let mut written = settings
        .outputs
        .write(payload.files.iter().as_slice())
        .map_err(|error| fail(EXIT_NOT_WRITTEN, in_one_line(&error)))?;
    written.sort_unstable();
    for target in written {
        print(format_args!("wrote {}", target.display()));
    }
    tokio::select! {
        biased;
        code = &mut signal => Err(code.into()),
        () = std::future::ready(()) => Ok(()),
    }
}

fn init_log(filter: EnvFilter) {
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(io::stderr)
        .with_target(false)
        // It would panic where stderr is closed.
        .log_internal_errors(false)
        .init();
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
