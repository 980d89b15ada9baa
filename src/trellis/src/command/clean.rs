//! `trellis clean`: removes the leftovers of killed runs.

use std::{collections::BTreeSet, time::Duration};

use clap::Args;
use trellis_bootstrap::{AbandonedRun, Resource, in_one_line, known_runs, newer_runs};
use trellis_up::{check_cluster_version, remove_leftovers};

use super::{
    StateArguments, Trellis, block_on,
    console::print_progress,
    exit::{FAILED, Failure},
};

/// Removes the leftovers of killed runs and clusters.
///
/// Running runs and resources without a run ledger are not touched.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Only lists the leftovers
    #[arg(long)]
    dry_run: bool,
    /// Removes the leftovers of runs from any machine on the backend --on, if their last heartbeat is older than this
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, conflicts_with = "images")]
    older_than: Option<Duration>,
    /// Backend for --older-than
    #[arg(long, value_name = "NAME", requires = "older_than")]
    on: Option<String>,
    /// Also removes the images that were built from programs
    #[arg(long, conflicts_with = "dry_run")]
    images: bool,
}

pub(crate) fn run(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
) -> Result<(), Failure> {
    if let Some(age) = arguments.older_than {
        return clean_stale(trellis, state, arguments, age);
    }
    let folder = state.folder()?;
    let known = known_runs(&folder)?;
    for run in &known.live {
        print_progress(format_args!(
            "{run} is still running and cleans up for itself"
        ));
    }
    let mut newer = newer_runs(&folder);
    newer.retain(|(run, _)| !known.live.contains(run));
    if known.abandoned.is_empty() && newer.is_empty() {
        print_progress(format_args!("nothing to clean in {}", folder.display()));
    }
    let mut result = Ok(());
    if !newer.is_empty() {
        let refusals: Vec<String> = newer.iter().map(|(_, error)| in_one_line(error)).collect();
        result = Err(Failure::new(FAILED, refusals.join("\n")));
    }
    for run in known.abandoned {
        if arguments.dry_run {
            print_progress(format_args!("{} left behind:", run.run()));
            for Resource { backend, kind, id } in run.left() {
                print_progress(format_args!("  {kind} {id} ({backend})"));
            }
        } else {
            // A failure does not affect the other runs.
            let cleaned = clean_run(trellis, state, run);
            result = result.and(cleaned);
        }
    }
    if arguments.images {
        result = result.and(remove_images(trellis, state));
    }
    result
}

/// Removes the leftovers of runs on any machine.
fn clean_stale(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
    age: Duration,
) -> Result<(), Failure> {
    let settings = state.settings()?;
    let deployer = trellis.find_backend(arguments.on.as_deref(), &settings)?;
    let stale = block_on(deployer.reap_stale(age, arguments.dry_run))??;
    if stale.is_empty() {
        print_progress("nothing to clean");
    }
    let verb = if arguments.dry_run {
        "would remove"
    } else {
        "removed"
    };
    for resource in stale {
        print_progress(format_args!("{verb} {resource}"));
    }
    Ok(())
}

fn remove_images(trellis: &Trellis, state: &StateArguments) -> Result<(), Failure> {
    let settings = state.settings().unwrap_or_default();
    for (_, make) in trellis.backends() {
        for image in block_on(make(&settings).remove_images())?? {
            print_progress(format_args!("removed image {image}"));
        }
    }
    Ok(())
}

/// Removes the leftovers of a killed run on all its backends, then its ledger.
pub(crate) fn clean_run(
    trellis: &Trellis,
    state: &StateArguments,
    run: AbandonedRun,
) -> Result<(), Failure> {
    check_cluster_version(&state.folder()?, run.run())?;
    // An invalid settings file must not prevent the cleanup.
    let settings = state.settings().unwrap_or_default();
    let backends: BTreeSet<&str> = run.left().iter().map(|left| &*left.backend).collect();
    if backends.is_empty() {
        print_progress(format_args!("{}: nothing was left", run.run()));
    }
    let mut result = Ok(());
    for backend in backends {
        let cleaned = trellis
            .find_backend(Some(backend), &settings)
            .and_then(|deployer| Ok(block_on(deployer.reap(&run))??));
        match cleaned {
            Ok(report) => print_progress(format_args!("{}: {report}", run.run())),
            // A failure does not affect the other backends.
            Err(error) => result = result.and(Err(error)),
        }
    }
    result?;
    run.forget()?;
    Ok(remove_leftovers(&state.folder()?)?)
}
