//! `trellis test --inside`: packs the files of a project, and runs the harness as a Kubernetes Job.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    ffi::OsString,
    fs,
    path::{self, Component, Path, PathBuf},
    process::{self, ExitCode},
    sync::Arc,
    time::UNIX_EPOCH,
};

use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{ArtifactFile, NodeCommand, RunLedger};
use trellis_harness::RemoteRun;
use trellis_kubernetes::HarnessJob;
use walkdir::WalkDir;

use super::{
    OUT, block_on,
    console::{Console, print_progress, print_unmasked},
    exit::Failure,
    signals::cancel_on_signal,
    test::{APPS, FEATURES},
};

pub(super) fn run(run: &RemoteRun<'_>, arguments: &[OsString]) -> Result<ExitCode, Failure> {
    let settings = &run.settings.run;
    if settings.on.as_deref() != Some("kubernetes") {
        return Err(Failure::usage("--inside needs --on kubernetes"));
    }
    let job = job(run, arguments)?;
    let id = format!("job-{}-{}", UNIX_EPOCH.elapsed()?.as_secs(), process::id()).parse()?;
    if run.print {
        // The manifest hands the secrets to the cluster.
        print_unmasked(block_on(job.manifest(&id))??)?;
        return Ok(ExitCode::SUCCESS);
    }
    let out = path::absolute(settings.out.as_deref().unwrap_or(Path::new(OUT)))?;
    fs::create_dir_all(&out)?;
    print_progress(format_args!("starting the harness in the cluster as {id}"));
    let ledger = Arc::new(RunLedger::open(&settings.state_folder(), id)?);
    block_on(async {
        let stop = CancellationToken::new();
        cancel_on_signal(stop.clone(), Arc::new(Console::new(false)))?;
        let print = |line: &str| print_progress(line);
        let code = job.run(Arc::clone(&ledger), &out, &stop, print).await;
        ledger.close()?;
        if let Ok(fetched) = fs::read_link(out.join("latest")) {
            trellis_report::hide_from_git(&out.join(fetched))?;
        }
        Ok(code?.into())
    })?
}

fn job(run: &RemoteRun<'_>, arguments: &[OsString]) -> Result<HarnessJob, Failure> {
    let arguments = arguments.iter().map(|it| it.to_string_lossy().into_owned());
    let arguments = arguments.filter(|it| it != "--inside" && it != "--print");
    let command = ["test", "--on=kubernetes"].map(str::to_owned);
    let applications = run.apps.iter().map(|app| NodeCommand {
        program: app.program.clone(),
        image: app.image.clone(),
        ..NodeCommand::default()
    });
    let files = files(run)?;
    Ok(HarnessJob {
        config: crate::backends::kubernetes(&run.settings.run),
        args: command.into_iter().chain(arguments).collect(),
        variables: variables(&files),
        files,
        applications: applications.collect(),
    })
}

/// The features, application files and settings, by their paths in the current folder.
fn files(run: &RemoteRun<'_>) -> Result<Vec<ArtifactFile>, Failure> {
    let settings = &run.settings.run;
    let mut roots = run.features.clone();
    roots.push(FEATURES.into());
    roots.push(settings.apps.clone().unwrap_or_else(|| APPS.into()));
    roots.extend(run.settings.file().map(Path::to_owned));
    roots.extend(settings.kube_pod.clone());
    let mut paths = BTreeSet::new();
    for root in roots.iter().filter(|it| it.exists()) {
        // Loops of links, and links to nothing, are left out.
        let entries = WalkDir::new(root).follow_links(true).into_iter().flatten();
        for entry in entries.filter(|it| !it.file_type().is_dir()) {
            paths.insert(path::absolute(entry.path())?);
        }
    }
    // Programs are in images.
    for program in run.apps.iter().flat_map(|app| &app.program) {
        paths.remove(program);
    }
    paths.into_iter().map(read).collect()
}

fn read(path: PathBuf) -> Result<ArtifactFile, Failure> {
    let shown = path.display();
    let failed = |reason| Failure::usage(format!("cannot send {shown} to the cluster: {reason}"));
    let relative = path.strip_prefix(env::current_dir()?).ok();
    let relative = relative.filter(|it| it.components().all(|part| part != Component::ParentDir));
    let relative =
        relative.ok_or_else(|| failed("it must be below the current folder".to_owned()))?;
    let content = fs::read(&path).map_err(|error| failed(error.to_string()))?;
    Ok(ArtifactFile::new(relative.to_string_lossy(), content))
}

/// The variables of the harness, and those that `files` refer to.
fn variables(files: &[ArtifactFile]) -> BTreeMap<String, String> {
    let text: String = files
        .iter()
        .map(|file| String::from_utf8_lossy(&file.content))
        .collect();
    let is_needed = |name: &str| {
        name.starts_with("TRELLIS_")
            || name.starts_with("CUCUMBER_")
            || text.contains(&format!("env({name})"))
            || text.contains(&format!("_env = \"{name}\""))
    };
    let all = env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    all.filter(|(name, _)| is_needed(name)).collect()
}
