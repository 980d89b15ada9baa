//! `trellis run CLUSTER_FILE` of 9009a13: `trellis up` for a time. With `--record`, its run folder is kept as a record.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use clap::Args;
use tokio::{sync::oneshot, time::sleep};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::Progress as _;
use trellis_domain::ClusterName;
use trellis_manual::UpSpec;
use trellis_scenario::{Publishing, ScenarioFile};
use trellis_sessions::ScenarioApp;

use super::{
    follow,
    record::{About, Record, run_folder},
};
use crate::command::{
    StateArguments, Trellis, block_on,
    console::Console,
    exit::{FAILED, Failure},
    run::Arguments,
    up,
};

#[derive(Debug, Args)]
#[group(multiple = true, conflicts_with_all = ["nodes", "seed", "json", "verbose"])]
pub(crate) struct RunOptions {
    /// Name of the cluster
    #[arg(long, hide = true, value_name = "NAME", conflicts_with = "cluster")]
    name: Option<ClusterName>,
    /// Prints only errors
    #[arg(short, long, hide = true)]
    pub(super) quiet: bool,
    /// Keeps the run folder in the state folder
    #[arg(long, hide = true)]
    record: bool,
    /// Also publishes the events to this NATS server
    #[arg(long, hide = true, value_name = "URL")]
    pub(super) record_to: Option<String>,
    /// Records a cluster that is up already
    #[arg(long, hide = true, value_name = "NAME", conflicts_with_all = ["file", "on"])]
    cluster: Option<ClusterName>,
}

impl RunOptions {
    fn records(&self) -> bool {
        self.record || self.record_to.is_some()
    }

    /// The description of a new record.
    pub(super) fn about(
        &self,
        cluster: &ClusterName,
        app: &str,
        ports: Option<&ScenarioApp>,
    ) -> About {
        let kinds = [
            ports.and_then(|app| app.kv.as_ref()).map(|_| "leaders"),
            ports.and_then(|app| app.chain.as_ref()).map(|_| "chain"),
        ];
        let url = self.record_to.as_deref().unwrap_or_default();
        About {
            cluster: cluster.to_string(),
            app: app.to_owned(),
            observed: kinds.into_iter().flatten().map(str::to_owned).collect(),
            // Without a user and a password.
            nats_url: url
                .rsplit_once('@')
                .map_or_else(|| url.to_owned(), |(_, host)| format!("nats://{host}")),
            ..About::default()
        }
    }
}

/// The scenario file of the call, or `None` after running a call of 9009a13.
pub(crate) fn run<'a>(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &'a Arguments,
) -> Result<Option<&'a Path>, Failure> {
    let options = &arguments.legacy;
    if options.record_to.is_some() && !cfg!(feature = "publish") {
        return Err(Failure::usage(
            "this program cannot publish events; build it with the cargo feature `publish`, or use --record without --record-to",
        ));
    }
    let Some(file) = &arguments.file else {
        let cluster = options.cluster.as_ref().filter(|_| options.records());
        let cluster = cluster.ok_or_else(|| Failure::usage("--cluster needs --record"))?;
        return follow::record(trellis, state, arguments, cluster).map(|()| None);
    };
    if options.name.is_some() || options.quiet || options.records() {
        if ScenarioFile::load(file).is_ok() {
            return Err(Failure::usage(format!(
                "--name, --quiet, --record and --record-to need a cluster file, but {} is a scenario file; its run is always recorded",
                file.display()
            )));
        }
    } else if arguments.is_for_scenarios() || UpSpec::load(file).is_err() {
        // A scenario file has `run_for`, which a cluster file cannot have.
        return Ok(Some(file));
    }
    keep(trellis, state, arguments, file).map(|()| None)
}

fn keep(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
    file: &Path,
) -> Result<(), Failure> {
    let options = &arguments.legacy;
    let call = up::Arguments {
        spec: file.to_owned(),
        on: arguments.on.clone(),
        nodes: None,
        kinds: None,
        name: options.name.clone(),
        network_faults: false,
        quiet: options.quiet,
    };
    let mut up = up::prepare(trellis, state, &call, options.records())?;
    let (console, end) = (Arc::clone(&up.console), up.request.end.clone());
    let about = options.about(&up.request.name, up.app.name().as_str(), Some(&up.app));
    let created = options
        .records()
        .then(|| Record::create(&up.request.state, about));
    let mut created = created.transpose()?;
    let record = created.as_mut().map(|(record, _lock)| record);
    // Not `out` of the settings: its runs are pruned, and its `latest` would hide the list of records.
    up.options.out = record.as_ref().map(|record| record.folder.clone());
    let (ready, is_ready) = oneshot::channel();
    let observe = up.options.on_ready.take();
    up.options.on_ready = Some(Box::new(move |cluster| {
        if let Some(observe) = observe {
            observe(cluster);
        }
        let _ = ready.send(());
    }));
    let accompany = async {
        is_ready.await.ok()?;
        let publishing = record.as_deref().and_then(|record| {
            announce(record, &console);
            publish(options, run_folder(&record.folder), &end)
        });
        end.run_until_cancelled(expire(arguments.run_for, &console))
            .await;
        end.cancel();
        Some(publishing)
    };
    let (kept, accompanied) = block_on(async {
        let keep = async {
            let kept = up.keep().await;
            end.cancel();
            kept
        };
        match tokio::join!(keep, accompany) {
            (kept, Some(publishing)) => (kept, Some(published(publishing).await)),
            (kept, None) => (kept, None),
        }
    })?;
    match (record, accompanied) {
        (Some(record), Some(published)) => {
            let ended = finish(record, "the cluster was ended", &console);
            kept.and(ended).and(published)
        }
        (Some(record), None) => {
            // The cluster did not start. The error names its logs, which are elsewhere.
            let _ = fs::remove_dir_all(&record.folder);
            kept
        }
        (None, _) => kept,
    }
}

/// Returns after `--for`, or never.
pub(super) async fn expire(time: Option<Duration>, console: &Console) -> String {
    let Some(time) = time else {
        return std::future::pending().await;
    };
    sleep(time).await;
    let time = humantime::format_duration(time);
    console.note(&format!("{time} are over"));
    format!("{time} were over")
}

pub(super) fn announce(record: &Record, console: &Console) {
    let run = &record.about.run;
    console.note(&format!(
        "what happens is put on record; `trellis history {run}` shows it, now and afterwards"
    ));
}

pub(super) fn finish(record: &mut Record, how: &str, console: &Console) -> Result<(), Failure> {
    record.end(how)?;
    console.note(&format!("the record {} is ended", record.about.run));
    Ok(())
}

/// Begins to send the events of `folder` to the server of `--record-to`.
#[cfg(feature = "publish")]
pub(super) fn publish(
    options: &RunOptions,
    folder: PathBuf,
    end: &CancellationToken,
) -> Option<Publishing> {
    let settings = trellis_settings::RunSettings {
        publish: Some(options.record_to.clone()?),
        ..Default::default()
    };
    let (publishing, end) = (crate::backends::publish(settings, folder), end.clone());
    // A server that cannot be used ends the run at once, not after hours.
    Some(Publishing::begin(publishing, move |_| end.cancel()))
}

/// [`run`] has refused `--record-to`.
#[cfg(not(feature = "publish"))]
pub(super) fn publish(_: &RunOptions, _: PathBuf, _: &CancellationToken) -> Option<Publishing> {
    None
}

/// Waits until the server has all events.
pub(super) async fn published(publishing: Option<Publishing>) -> Result<(), Failure> {
    let Some(publishing) = publishing else {
        return Ok(());
    };
    let published = publishing.end().await;
    published.map_err(|error| Failure::new(FAILED, error.to_string()))
}
