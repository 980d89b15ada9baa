//! `trellis up`: brings a cluster up from a file, and keeps it.

use std::{num::NonZeroUsize, path::PathBuf, sync::Arc};

use clap::Args;
use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::Progress as _;
use trellis_domain::{AppName, ClusterName};
use trellis_manual::{UpClusters, UpRequest, UpSpec, up};

use super::{
    StateArguments, Trellis, block_on,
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
            return Err(Failure::usage(format!(
                "{} needs {needed}, which only features can start",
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
        return Err(Failure::usage(
            "--nodes needs an application file, but this is a cluster file",
        ));
    } else {
        UpSpec::load(&arguments.spec)?
    };
    #[cfg(feature = "docker")]
    if spec.attaches() {
        trellis.apps.push(crate::ComposeServices::default().into());
    }
    if trellis.apps.is_empty() {
        return Err(Failure::usage(
            "specify an application file, such as apps/etcd.toml; `trellis init` writes one",
        ));
    }
    let app = spec.app.as_ref().map(AppName::as_str);
    let app = app.or(settings.app.as_deref());
    let app = trellis.find_app(app)?.application();
    let deployer = super::backend(spec.on.as_deref(), &settings)?;
    let name = arguments.name.clone().map_or_else(|| spec.name(), Ok)?;
    let folder = settings.state_folder();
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
    let released = block_on(async {
        cancel_on_signal(end, Arc::clone(&console))?;
        Ok::<_, Failure>(up(request).await?)
    })??;
    let Some(released) = released else {
        let text = format!("{name} was ended before it was ready");
        return Err(Failure::new(INTERRUPTED, text));
    };
    report(&name, released, |text| console.note(text))
}
