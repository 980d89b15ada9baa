//! A command with its own chain binding and backend, from the facade alone. The test calls itself as that command.

use std::{
    env, fs,
    net::TcpListener,
    path::Path,
    process::{Command, ExitCode},
    sync::Arc,
};

use trellis::{
    AppFile, AppRegistry, CapabilitySet, ChainSource, Deployer, LocalConfig, LocalDeployer,
    NodeControl, StepResult, async_trait,
    bootstrap::{AbandonedRun, ClusterRequest, ProviderError, ReapError, ReapReport},
    command::Trellis,
    domain::ExternalNode,
    scenario::chain::{ChainApp, ChainDeployment, ChainOptions},
    systems::{
        Starter,
        logos::{LogosApp, LogosPort},
        serve_as_node,
    },
};

const IS_COMMAND: &str = "OWN_COMMAND";

struct Backend(LocalDeployer);

#[async_trait]
impl Deployer for Backend {
    fn name(&self) -> &'static str {
        "own"
    }

    fn capabilities(&self) -> CapabilitySet {
        self.0.capabilities()
    }

    async fn check(&self) -> Result<(), ProviderError> {
        self.0.check().await
    }

    async fn reap(&self, run: &AbandonedRun) -> Result<ReapReport, ReapError> {
        self.0.reap(run).await
    }

    async fn open(&self, request: ClusterRequest) -> Result<Arc<dyn NodeControl>, ProviderError> {
        println!("own backend");
        self.0.open(request).await
    }
}

struct Chain(LogosPort);

impl ChainApp for Chain {
    fn deploy(&self, options: &ChainOptions) -> StepResult<Arc<dyn ChainDeployment>> {
        self.0.deploy(options)
    }

    fn public_source(&self, node: &ExternalNode) -> StepResult<Arc<dyn ChainSource>> {
        self.0.public_source(node)
    }
}

fn command() -> ExitCode {
    let mut apps = AppRegistry::default();
    apps.add_binding("own", |app, file| {
        let nodes = LogosApp::new(AppFile::clone(file.file()));
        Ok(app
            .run_by(nodes.clone())
            .with_chain(Chain(LogosPort::new(nodes))))
    });
    Trellis::new()
        .applications(apps)
        .backend("own", |_| {
            Arc::new(Backend(LocalDeployer::new(LocalConfig::default())))
        })
        .main()
}

fn main() -> ExitCode {
    serve_as_node();
    if env::var_os(IS_COMMAND).is_some() {
        return command();
    }
    let (program, folder) = (
        env::current_exe().unwrap(),
        Path::new(env!("CARGO_TARGET_TMPDIR")).join("own-command"),
    );
    let app = Starter::find("devchain").unwrap().file;
    let app = app
        .replace("binding = \"devchain\"", "binding = 'own'")
        .replace("\"trellis\"", &format!("'{}'", program.display()));
    fs::create_dir_all(folder.join("apps")).unwrap();
    for (file, text) in [
        ("apps/mine.toml", &*app),
        (
            "a.feature",
            "Feature: F\nScenario: S\nGiven a cluster of 1 node\nThen NODE_1 is at height 1 in 60 seconds",
        ),
        (
            "load.toml",
            "run_for = '1s'\nexpect = [{ type = 'convergence', blocks = 2, within = '60s' }]",
        ),
    ] {
        fs::write(folder.join(file), text).unwrap();
    }
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    for (arguments, code, expected) in [
        ("test a.feature --on own", 0, "own backend"),
        ("run load.toml --on own", 0, "own backend"),
        (
            &format!("sync-check --app mine --within 1s --local {url}/a --public {url}/b"),
            3,
            "AT_127_0_0_1",
        ),
    ] {
        let mut call = Command::new(&program);
        call.args(arguments.split(' '))
            .current_dir(&folder)
            .env(IS_COMMAND, "1");
        let output = call.output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(format!("{output:?}").contains(expected), "{output:?}");
    }
    ExitCode::SUCCESS
}
