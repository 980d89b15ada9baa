//! Steps for the harness itself, which run it as a child process and check its output.
//!
//! The child is this program, with its own feature, run folder and state folder.

mod child;
mod up_clusters;

use std::{
    collections::BTreeMap,
    net::TcpListener,
    path::{Path, PathBuf},
    time::Duration,
};

use cucumber::{gherkin::Step, given, then, when};

use child::{HarnessRun, files_below};
use trellis_domain::Secret;
use trellis_harness::{
    effects,
    phrase::{Effect, NodeRef, StepArguments, Within},
    world::{Extension, TrellisWorld},
};
use trellis_macros::async_trait;
use trellis_sessions::{Needs, Program, StepError, StepResult};
use up_clusters::Supervisors;

use crate::machine;

use super::{child::needs_mounts, foreign::ForeignClusters, programs::Programs};

/// The default deadline for a child run.
const RUN_WITHIN: Duration = Duration::from_secs(90);
/// The settings file of a child.
const SETTINGS: &str = "trellis.toml";
/// The number of ports in the range for a child.
const PORT_RANGE: u16 = 40;
/// The range for a single port; below the ephemeral ports of the system.
const ONLY_PORTS: std::ops::Range<u16> = 18_000..19_000;

effects! {
    "the harness needs the program {string} from the package {string}" => |step| {
        let (name, package): (String, String) = (step.get(0)?, step.get(1)?);
        let lacks = Effect::Lacks(Program::named(&name, format!("apt-get install {package}")));
        Ok((!machine::is_on_path(&name)).then_some(lacks).into_iter().collect())
    },
    "the harness has a disk of {int} MiB" => |_| Ok(needs_mounts()),
    "{node} is killed from outside" => |step| Ok(vec![Effect::MentionsAny(step.get(0)?)]),
    "I run the harness on this feature:" => needs_a_feature,
    "I start the harness on this feature:" => needs_a_feature,
    "the harness finds the file {string}:" => |step| match &step.docstring {
        Some(_) => Ok(Vec::new()),
        None => Err("the step needs a doc string with the file in it".to_owned()),
    },
}

fn needs_a_feature(step: &StepArguments) -> Result<Vec<Effect>, String> {
    match &step.docstring {
        Some(_) => Ok(Vec::new()),
        None => Err("the step needs a doc string with a feature in it".to_owned()),
    }
}

/// The child run of a scenario, and its preparation.
#[derive(Default)]
pub(crate) struct SelfTest {
    arguments: Vec<String>,
    variables: BTreeMap<String, Secret>,
    /// The size of the disk for the child's run folder, if it has its own.
    disk_mib: Option<usize>,
    /// Keeps the port taken until the scenario ends.
    taken: Option<TcpListener>,
    run: Option<HarnessRun>,
    up_clusters: Supervisors,
}

#[async_trait]
impl Extension for SelfTest {
    async fn release(self: Box<Self>) {
        if let Some(run) = self.run {
            run.end().await;
        }
        self.up_clusters.end().await;
    }
}

/// All files that the harness run left, and its output.
pub(super) fn written(world: &TrellisWorld) -> StepResult<Vec<(String, Vec<u8>)>> {
    let run = run_of(world)?;
    let output = run.output().as_bytes().to_vec();
    let mut written = vec![("its output".to_owned(), output)];
    for folder in run.folders() {
        if folder.exists() {
            files_below(&folder, &mut written)?;
        }
    }
    Ok(written)
}

/// The harness run of the scenario.
fn run_of(world: &TrellisWorld) -> StepResult<&HarnessRun> {
    let run = world
        .extension()
        .and_then(|test: &SelfTest| test.run.as_ref());
    run.ok_or_else(|| {
        StepError::new(
            "the harness was not run yet; add the step `I run the harness on this feature:`",
        )
    })
}

/// Declares a program that the following harness runs start. Without it this scenario is skipped, or refused in CI.
#[given(expr = "the harness needs the program {string} from the package {string}")]
fn needs_program(world: &mut TrellisWorld, name: String, package: String) {
    world.journal().note(format!(
        "the harness uses {name} from the package {package}"
    ));
}

/// Adds arguments, separated by spaces, to the following harness runs of this scenario.
#[given(expr = "the harness is called with {string}")]
fn called_with(world: &mut TrellisWorld, arguments: String) {
    world
        .extension_mut::<SelfTest>()
        .arguments
        .extend(arguments.split_whitespace().map(str::to_owned));
}

/// Writes the doc string into a file next to the features of the harness runs that follow in this scenario. `env(THEIRS_1_URL)` and the like are replaced by the addresses of foreign nodes. A file called `trellis.toml` has the settings of those runs.
#[given(expr = "the harness finds the file {string}:")]
async fn finds_file(world: &mut TrellisWorld, name: String, step: &Step) -> StepResult {
    let text = step.docstring.clone().unwrap_or_default();
    let variables = ForeignClusters::variables(world)?;
    let urls = variables.iter().filter(|(name, _)| name.ends_with("_URL"));
    let text = urls.fold(text, |text, (name, url)| {
        text.replace(&format!("env({name})"), url.expose())
    });
    let file = self_test_folder(world).join(&name);
    tokio::fs::create_dir_all(file.parent().unwrap_or(&file)).await?;
    tokio::fs::write(&file, text.trim_start_matches('\n')).await?;
    if name == SETTINGS {
        let file = file.display().to_string();
        world
            .extension_mut::<SelfTest>()
            .arguments
            .extend(["--config".to_owned(), file]);
    }
    Ok(())
}

/// Sets a variable of the following harness runs to the path of a file that the harness finds.
#[given(expr = "the harness has the path of {string} in the variable {word}")]
fn path_variable(world: &mut TrellisWorld, name: String, variable: String) {
    let path = self_test_folder(world).join(name).display().to_string();
    world
        .extension_mut::<SelfTest>()
        .variables
        .insert(variable, Secret::from(path));
}

/// Places the run folder of the following harness runs, with all nodes, on a file system of this size, which is removed after the run.
#[given(expr = "the harness has a disk of {int} MiB")]
fn small_disk(world: &mut TrellisWorld, mib: usize) {
    world.extension_mut::<SelfTest>().disk_mib = Some(mib);
}

fn self_test_folder(world: &TrellisWorld) -> PathBuf {
    world.folder().join("self-test")
}

/// Listens on a free port until the scenario ends, and gives the following harness runs a range of 41 ports that begins with it.
#[given(expr = "the harness gets a range of ports whose first port is taken")]
fn taken_port(world: &mut TrellisWorld) -> StepResult {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let first = listener.local_addr()?.port();
    let last = first.saturating_add(PORT_RANGE);
    world.extension_mut::<SelfTest>().taken = Some(listener);
    world
        .extension_mut::<SelfTest>()
        .arguments
        .extend(["--ports".to_owned(), format!("{first}-{last}")]);
    Ok(())
}

/// Gives the following harness runs a single free port. The variable contains the URL of a node on that port.
#[given(expr = "the harness gets one port, whose URL is in the variable {word}")]
fn only_port(world: &mut TrellisWorld, variable: String) -> StepResult {
    // Different scenarios and processes begin the search at different ports.
    let offset = u64::from(std::process::id()) * 37 + world.next_number();
    let offset = usize::try_from(offset).unwrap_or_default() % ONLY_PORTS.len();
    let mut ports = ONLY_PORTS.skip(offset).chain(ONLY_PORTS);
    let free = ports.find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
    let Some(port) = free else {
        return Err(StepError::new(format!("no port of {ONLY_PORTS:?} is free")));
    };
    let url = format!("http://127.0.0.1:{port}");
    let test = world.extension_mut::<SelfTest>();
    test.variables.insert(variable, Secret::from(url));
    let range = format!("{port}-{port}");
    test.arguments.extend(["--ports".to_owned(), range]);
    Ok(())
}

/// Runs this program as a child process with the feature in the doc string and its own folders, and waits up to 90 seconds for its end. Does not check the exit code.
#[when(expr = "I run the harness on this feature:")]
async fn run_harness(world: &mut TrellisWorld, step: &Step) -> StepResult {
    start_child(world, step).await?;
    wait_for_end(world, RUN_WITHIN).await
}

/// Starts this program as a child process with the feature in the doc string and its own folders, without waiting.
#[when(expr = "I start the harness on this feature:")]
async fn start_harness(world: &mut TrellisWorld, step: &Step) -> StepResult {
    start_child(world, step).await
}

async fn start_child(world: &mut TrellisWorld, step: &Step) -> StepResult {
    let Some(feature) = &step.docstring else {
        return Err(StepError::new(
            "the step needs a doc string with a feature in it",
        ));
    };
    let mut variables = ForeignClusters::variables(world)?;
    let folder = self_test_folder(world);
    let test = world.extension_mut::<SelfTest>();
    variables.extend(test.variables.clone());
    let feature = feature.trim_start_matches('\n');
    let run =
        HarnessRun::start(&folder, feature, &test.arguments, &variables, test.disk_mib).await?;
    test.run = Some(run);
    Ok(())
}

/// Kills the child with SIGKILL and waits up to 90 seconds for its end.
#[when(expr = "I kill the harness")]
async fn kill_harness(world: &mut TrellisWorld) -> StepResult {
    run_of(world)?.kill()?;
    run_of(world)?.ended(RUN_WITHIN).await
}

/// Sends SIGINT to the child, like one Ctrl-C, without waiting.
#[when(expr = "I interrupt the harness")]
fn interrupt(world: &mut TrellisWorld) -> StepResult {
    run_of(world)?.interrupt()
}

/// Waits until the child has ended, with any exit code.
#[then(expr = "the harness ends within {duration}")]
async fn ends(world: &mut TrellisWorld, within: Within) -> StepResult {
    wait_for_end(world, *within).await
}

async fn wait_for_end(world: &TrellisWorld, within: Duration) -> StepResult {
    let run = run_of(world)?;
    let (goal, end) = ("the harness to end", run.ended(within));
    world
        .watched(Needs::Nothing, goal, within, || run.last_line(), end)
        .await?
}

/// Checks that the child has ended with this exit code.
#[then(expr = "the exit code is {int}")]
fn exit_code(world: &mut TrellisWorld, code: i32) -> StepResult {
    let run = run_of(world)?;
    match run.exit_code() {
        Some(found) if found == code => Ok(()),
        found => Err(run.error_with_output(&format!("the exit code is {found:?}, not {code}"))),
    }
}

/// Waits until the child has printed this text. Fails at once if it ends without it.
#[then(expr = "it prints {string} within {duration}")]
async fn prints_within(world: &mut TrellisWorld, text: String, within: Within) -> StepResult {
    let run = run_of(world)?;
    let goal = format!("the harness to print {text:?}");
    world
        .watched(
            Needs::Nothing,
            &goal,
            *within,
            || run.last_line(),
            run.prints(&text, *within),
        )
        .await?
}

/// Checks that the child has printed this text.
#[then(expr = "it prints {string}")]
fn prints(world: &mut TrellisWorld, text: String) -> StepResult {
    let run = run_of(world)?;
    if run.output().contains(&text) {
        return Ok(());
    }
    Err(run.error_with_output(&format!("the harness did not print {text:?}")))
}

/// Checks that the child has not printed this text.
#[given(expr = "it does not print {string}")]
fn does_not_print(world: &mut TrellisWorld, text: String) -> StepResult {
    let run = run_of(world)?;
    if run.output().contains(&text) {
        return Err(run.error_with_output(&format!("the harness printed {text:?}")));
    }
    Ok(())
}

/// Checks that neither the files of the harness run nor its output contain this text.
#[then(expr = "no file of the harness run contains {string}")]
fn no_file_contains(world: &mut TrellisWorld, text: String) -> StepResult {
    check_absent(&written(world)?, &text)
}

/// Fails if one of these files contains `text`.
pub(super) fn check_absent(written: &[(String, Vec<u8>)], text: &str) -> StepResult {
    let found = written
        .iter()
        .filter(|(_, written)| contains(written, text));
    let found: Vec<&str> = found.map(|(name, _)| name.as_str()).collect();
    if found.is_empty() {
        return Ok(());
    }
    Err(StepError::new(format!(
        "the text was found in {}",
        found.join(", ")
    )))
}

/// Checks that the child left a file with this name and text.
#[then(expr = "the harness run has a file {string} that contains {string}")]
fn file_contains(world: &mut TrellisWorld, file: String, text: String) -> StepResult {
    let written = written(world)?;
    let mut left = written
        .iter()
        .filter(|(name, _)| Path::new(name).ends_with(&file));
    if left.any(|(_, written)| contains(written, &text)) {
        return Ok(());
    }
    let run = run_of(world)?;
    Err(run.error_with_output(&format!(
        "the harness left no {file} that contains {text:?}"
    )))
}

fn contains(written: &[u8], text: &str) -> bool {
    String::from_utf8_lossy(written).contains(text)
}

/// Checks that the child has run for less than this time.
#[then(expr = "the harness took less than {duration}")]
fn took(world: &mut TrellisWorld, within: Within) -> StepResult {
    let run = run_of(world)?;
    let took = run.took();
    if took < *within {
        return Ok(());
    }
    Err(run.error_with_output(&format!(
        "the harness took {took:?}, not less than {within}"
    )))
}

/// Checks that the inventories in the child's output name exactly this many processes, and waits until all of them have ended.
#[then(expr = "its {int} processes have ended within {duration}")]
async fn no_process_left(world: &mut TrellisWorld, count: usize, within: Within) -> StepResult {
    let run = run_of(world)?;
    let pids = run.pids();
    if pids.len() != count {
        return Err(run.error_with_output(&format!(
            "the harness showed {} processes, not {count}",
            pids.len()
        )));
    }
    let gone = child::wait_for_exit(&pids, *within);
    match world.interruptible(gone).await? {
        Ok(()) => Ok(()),
        Err(left) => Err(run.error_with_output(&format!(
            "processes are still running after {within}: {left:?}"
        ))),
    }
}

/// Runs `trellis clean` on the state folder of the child.
#[when(expr = "I run trellis clean")]
async fn clean(world: &mut TrellisWorld) -> StepResult {
    let command = Programs::trellis()?;
    let report = run_of(world)?.clean(command).await?;
    world.journal().note(format!("trellis clean: {report}"));
    Ok(())
}

/// Checks that the child's state folder has no run ledger, and its run folder no cluster folder with files.
#[then(expr = "no resources of that run are left")]
fn nothing_left(world: &mut TrellisWorld) -> StepResult {
    let run = run_of(world)?;
    let left = run.left()?;
    if left.is_empty() {
        return Ok(());
    }
    Err(run.error_with_output(&format!(
        "resources of the run are left: {}",
        left.join(", ")
    )))
}

/// Kills the process of a node without the harness, also of a foreign node.
#[when(expr = "{node} is killed from outside")]
async fn killed_from_outside(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    if let NodeRef::Named(name) = &node
        && world.extension_mut::<ForeignClusters>().kill(name).await?
    {
        return Ok(());
    }
    let name = world.resolve(&node).await?;
    let node = world.cluster()?.node(&name)?;
    child::kill_instance(node.instance.as_deref().unwrap_or_default())
}
