//! `trellis up`: brings a cluster up from a file, and keeps it.

mod chain;

use std::{fs, num::NonZeroUsize, path::PathBuf, sync::Arc};

use clap::Args;
use tokio_util::sync::CancellationToken;
use trellis_apps::AppFile;
use trellis_bootstrap::{Application, Progress as _};
use trellis_domain::{AppName, ClusterName, KindCounts, ScenarioSpec};
use trellis_scenario::{Observable, Observations};
use trellis_sessions::{ScenarioApp, StepResult, chain::ChainOptions};
use trellis_settings::RunSettings;
use trellis_up::{UpClusters, UpOptions, UpRequest, UpSpec, up};

use super::{
    OUT, StateArguments, Trellis, block_on,
    cluster::report,
    console::Console,
    exit::{Failure, INTERRUPTED},
    signals::cancel_on_signal,
};

/// The default number of nodes for an application file.
const NODES: usize = 3;

/// Starts a cluster and keeps it.
///
/// It runs until `trellis down`, Ctrl-C, or the end of the terminal.
/// The first Ctrl-C stops the nodes and removes their files. The second one ends everything at once.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// File that describes the cluster, or an application by its file or name, such as apps/etcd.toml or devchain
    spec: PathBuf,
    /// Backend for the nodes, such as docker [default: as in the file or in trellis.toml, else local]
    #[arg(long, value_name = "BACKEND")]
    on: Option<String>,
    /// Number of nodes, with an application [default: 3]
    #[arg(long, value_name = "N")]
    nodes: Option<NonZeroUsize>,
    /// Kinds of the nodes, such as "2 data and 3 sentinel"
    #[arg(long, value_name = "KINDS", conflicts_with = "nodes")]
    kinds: Option<KindCounts>,
    /// Name of the cluster [default: the one in the file, else the name of the file]
    #[arg(long, value_name = "NAME")]
    name: Option<ClusterName>,
    /// Starts the nodes so that `trellis network` can disturb their links
    #[arg(long)]
    network_faults: bool,
    /// Prints only errors
    #[arg(short, long)]
    quiet: bool,
}

pub(crate) fn run(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
) -> Result<(), Failure> {
    let settings = state.settings()?;
    let (mut spec, app) = load(trellis, &settings, arguments)?;
    spec.kinds = arguments.kinds.clone().or(spec.kinds);
    spec.ready_within = spec.ready_within.or(app.ready_within());
    let kinds = spec.kinds()?;
    let on = arguments.on.as_deref().or(spec.on.as_deref());
    let deployer = trellis.find_backend(on, &settings)?;
    let scenario = spec.scenario(app.name().clone())?;
    if !scenario.sources.managed().is_empty() {
        super::require_programs(&app, kinds.values(), &*deployer)?;
    }
    let console = Arc::new(Console::new(arguments.quiet));
    let chain = chain::options(&app, &spec, &scenario, &*console)?;
    let peers = chain.initial_peers.clone();
    let (application, mut options) = deploy(app.clone(), &scenario, chain, settings.clone())
        .map_err(|error| Failure::usage(error.to_string()))?;
    options.kinds = kinds;
    let faults = &mut options.faults;
    faults.network = arguments.network_faults;
    faults.set_outside_peers(&peers).map_err(Failure::usage)?;
    let name = arguments.name.clone().map_or_else(|| spec.name(), Ok)?;
    let folder = settings.state_folder();
    let mut attach = crate::backends::attach_providers(&settings);
    attach.retain(|provider| provider.name() != UpClusters::NAME);
    attach.push(Arc::new(
        UpClusters::new(&folder).with_client(format!("cluster {name}")),
    ));
    let request = UpRequest {
        name,
        spec_file: spec.file.display().to_string(),
        spec: scenario,
        app: application,
        deployer,
        attach,
        state: folder,
        progress: Arc::clone(&console) as _,
        end: CancellationToken::new(),
    };
    block_on(keep(request, options, console))?
}

/// Starts the cluster and keeps it until its end is requested.
async fn keep(
    request: UpRequest,
    options: UpOptions,
    console: Arc<Console>,
) -> Result<(), Failure> {
    let name = request.name.clone();
    cancel_on_signal(request.end.clone(), Arc::clone(&console))?;
    let Some(released) = up(request, options).await? else {
        let text = format!("{name} was ended before it was ready");
        return Err(Failure::new(INTERRUPTED, text));
    };
    report(&name, released, |text| console.note(text))
}

/// The cluster and the application that the command line names.
fn load(
    trellis: &Trellis,
    settings: &RunSettings,
    arguments: &Arguments,
) -> Result<(UpSpec, ScenarioApp), Failure> {
    let (registry, path) = (trellis.registry(settings), &arguments.spec);
    let count = arguments.kinds.as_ref().map_or(NODES, KindCounts::nodes);
    let numbered = || UpSpec::of_nodes(path, arguments.nodes.map_or(count, NonZeroUsize::get));
    if AppFile::is_app_file(path) {
        return Ok((numbered(), registry.load(path)?));
    }
    if !path.is_file() && path.extension().is_none() && path.components().count() == 1 {
        return Ok((numbered(), registry.find(&path.to_string_lossy())?));
    }
    let spec = UpSpec::load(path)?;
    if arguments.nodes.is_some() {
        return Err(Failure::usage(
            "--nodes needs an application file, but this is a cluster file",
        ));
    }
    #[cfg(feature = "docker")]
    let mut registry = registry;
    #[cfg(feature = "docker")]
    if spec.attaches() {
        let services = crate::ComposeServices::default();
        registry.add(crate::AppSource::Code, services.into());
    }
    let name = spec.app.as_ref().map(AppName::as_str);
    let app = registry.choose(name.or(settings.app.as_deref()))?;
    Ok((spec, app))
}

/// The application for the nodes of `spec`, and the options that record their leaders and chains.
fn deploy(
    app: ScenarioApp,
    spec: &ScenarioSpec,
    chain: ChainOptions,
    settings: RunSettings,
) -> StepResult<(Arc<dyn Application>, UpOptions)> {
    let deployment = app.chain.as_ref().map(|app| app.deploy(&chain));
    let deployment = deployment.transpose()?;
    let application = deployment
        .as_ref()
        .map_or_else(|| Arc::clone(app.application()), |it| it.application());
    // Borrowed nodes are spared: observers poll several times a second, possibly for days.
    let observes = !chain.nodes.is_empty() && spec.sources.external().is_empty();
    let mut parts = Observable::default();
    if observes {
        parts = Observable::of(&app).without_keys();
        parts.chain = deployment.map(|deployment| (deployment, chain));
    }
    // The current folder need not be writable.
    let out = settings.out.clone();
    let out = out.or_else(|| fs::create_dir_all(OUT).ok().map(|()| OUT.into()));
    let options = UpOptions {
        out,
        dependencies: app.dependencies()?,
        on_ready: Some(Box::new(move |cluster| {
            Observations::start(cluster, parts, &settings);
        })),
        ..UpOptions::default()
    };
    Ok((application, options))
}
