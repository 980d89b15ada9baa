//! `trellis up`: brings a cluster up from a file, and keeps it.

use std::{future::Future, num::NonZeroUsize, path::PathBuf, sync::Arc};

use clap::Args;
use tokio::runtime::Builder;
use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::Progress as _;
use trellis_domain::{AppName, ClusterName};
use trellis_manual::{Ended, UpClusters, UpRequest, UpSpec, up};

use super::{
    StateArguments, Trellis,
    cluster::report,
    console::Console,
    exit::{Failure, INTERRUPTED},
    signals::Signals,
};

/// How many nodes of an application are started unless it is said.
const NODES: usize = 3;

/// Starts a cluster and keeps it.
///
/// It runs until `trellis down`, Ctrl-C, or the end of the terminal.
/// The first Ctrl-C stops the nodes and removes their files. The second one ends everything at once.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// File that describes the cluster, or an application, such as apps/etcd.toml
    spec: PathBuf,
    /// Number of nodes, with an application [default: 3]
    #[arg(long, value_name = "N")]
    nodes: Option<NonZeroUsize>,
    /// Name of the cluster [default: the one in the file, else the name of the file]
    #[arg(long, value_name = "NAME")]
    name: Option<ClusterName>,
    /// Prints only errors
    #[arg(short, long)]
    quiet: bool,
}

pub(crate) fn run(
    mut trellis: Trellis,
    state: &StateArguments,
    arguments: &Arguments,
) -> Result<(), Failure> {
    let mut settings = state.settings()?;
    let spec = if AppFile::is_app_file(&arguments.spec) {
        let app = FileApp::load(&arguments.spec)?;
        if let Some(needed) = app.file().needs.keys().next() {
            return Err(Failure::wrong(format!(
                "{} needs {needed}, which only features start so far",
                app.file().name
            )));
        }
        trellis.apps = vec![app.into()];
        settings.app = None;
        UpSpec::of_nodes(
            &arguments.spec,
            arguments.nodes.map_or(NODES, NonZeroUsize::get),
        )
    } else if arguments.nodes.is_some() {
        return Err(Failure::wrong(
            "--nodes is for the file of an application; this one describes a cluster and its nodes",
        ));
    } else {
        UpSpec::load(&arguments.spec)?
    };
    #[cfg(feature = "docker")]
    if spec.attaches() {
        trellis.apps.push(crate::ComposeServices::default().into());
    }
    if trellis.apps.is_empty() {
        return Err(Failure::wrong(
            "name the file of an application, such as apps/etcd.toml; `trellis init` writes one",
        ));
    }
    let app = spec.app.as_ref().map(AppName::as_str);
    let app = app.or(settings.app.as_deref());
    let app = choose("application", app, &trellis.apps, |app| {
        app.application().name().as_str()
    })?;
    let app = app.application();
    let deployer = spec.on.as_deref().or(settings.on.as_deref());
    let deployer = super::backend(deployer, &settings)?;
    let name = arguments.name.clone().map_or_else(|| spec.name(), Ok)?;
    let folder = state.folder()?;
    let mut attach = crate::backends::attach_providers(&settings);
    attach.retain(|provider| provider.name() != UpClusters::NAME);
    attach.push(Arc::new(
        UpClusters::new(&folder).with_client(format!("cluster {name}")),
    ));
    let console = Arc::new(Console::new(arguments.quiet));
    let end = CancellationToken::new();
    let request = UpRequest {
        name: name.clone(),
        spec_file: spec.file.display().to_string(),
        spec: spec.scenario(app.name().clone())?,
        app: Arc::clone(app),
        deployer,
        attach,
        state: folder,
        progress: Arc::clone(&console) as _,
        end: end.clone(),
    };
    let ended = block_on(async {
        let signals = Signals::take()?;
        tokio::spawn(signals.end(end, Arc::clone(&console)));
        Ok::<_, Failure>(up(request).await?)
    })??;
    match ended {
        Ended::Released(released) => report(&name, released, |text| console.note(text)),
        Ended::Interrupted => {
            let text = format!("{name} was ended before it was ready");
            Err(Failure::new(INTERRUPTED, text))
        }
    }
}

/// The `wanted` entry, or the first one.
pub(crate) fn choose<'a, T>(
    kind: &str,
    wanted: Option<&str>,
    known: &'a [T],
    name: impl Fn(&T) -> &str,
) -> Result<&'a T, Failure> {
    let mut entries = known.iter();
    let found = entries.find(|entry| wanted.is_none_or(|wanted| wanted == name(entry)));
    found.ok_or_else(|| {
        let wanted = wanted.unwrap_or_default();
        let known: Vec<&str> = known.iter().map(name).collect();
        let known = known.join(", ");
        Failure::wrong(format!("there is no {kind} {wanted:?}; known: {known}"))
    })
}

/// Runs `work` on a new runtime.
pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> Result<T, Failure> {
    let runtime = Builder::new_multi_thread().enable_all().build()?;
    Ok(runtime.block_on(work))
}
