//! The search without a feature: the standard scenarios for the `[promises]` of an application file.

mod feature;
mod workload;

use std::{fs, path::Path};

use self::{feature::feature, workload::Workload};
use crate::{
    Arguments, Ending, SearchError, Surroundings,
    error::{Extent, cannot_write},
    plan::Plans,
    promises::Promises,
    scenario::Template,
    series::{explore_all, folder_of},
    subject::System,
    table::first_seed_in,
    trial::Trials,
};

/// The copy of the scenarios in the folder of their search.
const FILE: &str = "promises.feature";

/// Searches the application that the `arguments` name, or prints its scenarios.
pub(crate) async fn explore(
    folder: &Path,
    arguments: &Arguments,
    surroundings: &Surroundings,
) -> Result<Ending, SearchError> {
    let (system, mut promises) = promised_system(arguments, surroundings).await?;
    promises.skipped()?;
    let written =
        |promises: &Promises| feature(&system, promises).map_err(|it| promises.invalid(&it));
    let text = written(&promises)?;
    if arguments.print {
        return Ok(Ending::Clean(text.trim_end().to_owned()));
    }
    let arguments = &Arguments {
        has_one_node: system.nodes.len() == 1,
        ..arguments.clone()
    };
    let search = async |text: &str| {
        let path = folder.join(FILE);
        let saved = fs::create_dir_all(folder).and_then(|()| fs::write(&path, text));
        saved.map_err(cannot_write(&path))?;
        Box::pin(explore_all(&path, folder, arguments, surroundings)).await
    };
    if let Some(earlier) = earlier_feature(arguments).filter(|it| *it != text) {
        (surroundings.progress)(
            "note: this search continues with the scenarios that it began with; a new folder gets the current ones",
        );
        return search(&earlier).await;
    }
    let workload = Workload::of(&system, &promises);
    let size = workload.ok().and_then(|it| it.size);
    let Some(size) = size.filter(|_| promises.largest_value_kib.is_none()) else {
        return search(&text).await;
    };
    (surroundings.progress)(&format!(
        "{size}; `promises.largest_value_kib` changes that, as for a store with little room"
    ));
    let error = match search(&text).await {
        Err(error) if error.extent == Extent::Clients && !has_trials(folder) => error.to_string(),
        ending => return ending,
    };
    let cause = error.lines().find_map(|it| it.strip_prefix("  | "));
    (surroundings.progress)(&format!(
        "trying again with small values, after this failure: {}",
        readable::line(cause.unwrap_or_default())
    ));
    let first = folder_of(1, folder);
    fs::remove_dir_all(&first).map_err(cannot_write(&first))?;
    promises.largest_value_kib = Some(0);
    search(&written(&promises)?).await
}

/// The scenarios of a resumed search. Its tables are of no use with others, such as those of a later release.
fn earlier_feature(arguments: &Arguments) -> Option<String> {
    let mut begun = arguments
        .resume
        .iter()
        .filter(|it| first_seed_in(&folder_of(1, it)).is_some());
    begun.find_map(|folder| fs::read_to_string(folder.join(FILE)).ok())
}

/// Whether the search in `folder` has got beyond its first scenario.
fn has_trials(folder: &Path) -> bool {
    folder_of(2, folder).exists()
}

/// The application with the nodes of its promises.
async fn promised_system(
    arguments: &Arguments,
    surroundings: &Surroundings,
) -> Result<(System, Promises), SearchError> {
    let scratch = tempfile::tempdir()?;
    let path = scratch.path().join(FILE);
    let system_of = async |step: &str| {
        fs::write(&path, format!("Feature: F\nScenario: S\n{step}\n"))?;
        let template = Template::load_all(&path, &Plans::default())?.remove(0);
        let trials = Trials::new(template, scratch.path().to_owned(), arguments, surroundings);
        Ok::<System, SearchError>(trials.await?.system)
    };
    let system = system_of("Given nodes must be ready within 30 seconds").await?;
    let name = &system.application;
    let promises = system.promises.ok_or_else(|| {
        SearchError::new(format!(
            "the application {name} has no table [promises]; name a feature, or add one to its file:\n\n[promises]\ncluster = \"3 nodes\"\nsurvives = [\"kills\", \"power losses\"]"
        ))
    })?;
    match system_of(&promises.cluster_step()).await {
        Ok(system) => Ok((system, promises)),
        Err(error) => Err(promises.explain_cluster(&error)),
    }
}
