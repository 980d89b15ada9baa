//! `trellis run`: runs a scenario file, with live progress.

use std::{
    io::{IsTerminal as _, Write as _, stderr},
    num::NonZeroUsize,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use clap::Args;
use serde_json::json;
use tokio::time::interval;
use tokio_util::sync::CancellationToken;
use trellis_domain::{Evidence, KindCounts, VerdictKind};
use trellis_report::{ClusterEvent, Event, EventReader};
use trellis_scenario::{Context, Failure as ScenarioFailure, Report, RequestSummary, ScenarioFile};

use super::{
    StateArguments, Trellis, block_on,
    console::{Console, print_json, print_result},
    exit::{FAILED, Failure, INTERRUPTED},
    signals::cancel_on_signal,
};

/// How often progress is shown if the output is not a terminal.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Runs a scenario file: workloads and faults on a cluster, with expectations.
///
/// Exit code: 0 passed, 1 failed, 2 invalid arguments or file, 130 interrupted.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Scenario file
    file: PathBuf,
    /// Backend for the nodes, such as docker [default: as in trellis.toml, else local]
    #[arg(long, value_name = "BACKEND")]
    on: Option<String>,
    /// Number of nodes [default: as in the file]
    #[arg(long, value_name = "N")]
    nodes: Option<NonZeroUsize>,
    /// How long the workloads run, such as 90s [default: as in the file]
    #[arg(long = "for", value_name = "DURATION", value_parser = humantime::parse_duration)]
    run_for: Option<Duration>,
    /// Seed of all random decisions; a failed run shows it [default: as in the file, else random]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u64>,
    /// Prints the result as JSON
    #[arg(long)]
    json: bool,
    /// Shows the evidence of each expectation that passed
    #[arg(short, long)]
    verbose: bool,
}

pub(crate) fn run(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
) -> Result<(), Failure> {
    let settings = state.settings()?;
    if settings.publishes() && !cfg!(feature = "publish") {
        return Err(Failure::usage(
            "this program cannot publish events; build it with the cargo feature `publish`",
        ));
    }
    let mut file = ScenarioFile::load(&arguments.file)?;
    file.nodes = arguments.nodes.map_or(file.nodes, NonZeroUsize::get);
    file.run_for = arguments.run_for.unwrap_or(file.run_for);
    file.seed = arguments.seed.or(file.seed);
    let registry = trellis.registry(&settings);
    let app = match file.app_file() {
        Some(path) => registry.load(&path)?,
        None => registry.choose(file.app.as_deref().or(settings.app.as_deref()))?,
    };
    let deployer = trellis.find_backend(arguments.on.as_deref(), &settings)?;
    let providers = crate::backends::attach_providers(&settings);
    let scenario = file
        .scenario(app.clone())
        .attach_providers(providers)
        .build();
    let scenario = scenario.map_err(|errors| Failure::usage(errors.to_string()))?;
    if file.nodes > 0 {
        let kinds = file.kinds.iter().flat_map(KindCounts::kinds);
        super::require_programs(&app, kinds, &*deployer)?;
    }
    let console = Arc::new(Console::new(arguments.json));
    let stop = CancellationToken::new();
    let failure = |text: String| {
        let code = if stop.is_cancelled() {
            INTERRUPTED
        } else {
            FAILED
        };
        Failure::new(code, text)
    };
    let result = block_on(async {
        cancel_on_signal(stop.clone(), Arc::clone(&console))?;
        let deployed =
            scenario.deploy_on(deployer, &settings, Arc::clone(&console) as _, stop.clone());
        let runner = deployed.await.map_err(|error| failure(error.to_string()))?;
        console.hide_waits();
        let progress = show_progress(Arc::clone(runner.context()), file.run_for);
        #[cfg(feature = "publish")]
        let runner = runner.publishing(|folder| crate::backends::publish(settings.clone(), folder));
        tokio::select! {
            result = runner.run() => Ok::<_, Failure>(result),
            () = progress, if !arguments.json => unreachable!("the progress loop never ends"),
        }
    })??;
    let (report, failures) = match result {
        Ok(report) => (report, Vec::new()),
        Err(failed) => (failed.report, failed.failures),
    };
    let passed = arguments.verbose.then(|| read_passed(&report.folder));
    print(&report, &failures, passed.transpose()?, arguments.json)?;
    if failures.is_empty() {
        return Ok(());
    }
    let seed = report.seed;
    Err(failure(format!(
        "failed; use --seed {seed} to repeat its random decisions"
    )))
}

/// The expectations that passed, with their evidence, from the record of the run.
fn read_passed(folder: &Path) -> Result<Vec<(String, Evidence)>, Failure> {
    let (mut events, mut passed) = (EventReader::open(folder)?, Vec::new());
    while let Some(recorded) = events.next_event()? {
        if let Event::Cluster(ClusterEvent::Passed {
            assertion,
            evidence,
        }) = recorded.event
        {
            passed.push((assertion, evidence));
        }
    }
    Ok(passed)
}

fn print(
    report: &Report,
    failures: &[ScenarioFailure],
    passed: Option<Vec<(String, Evidence)>>,
    as_json: bool,
) -> Result<(), Failure> {
    let Report {
        scenario,
        seed,
        took,
        requests,
        folder,
        dashboard,
    } = report;
    let kind = VerdictKind::of_all(failures.iter().map(|it| it.error.kind()));
    if as_json {
        let failures = failures
            .iter()
            .map(|failure| json!({ "source": failure.source, "error": failure.error.to_string() }));
        let mut result = json!({
            "scenario": scenario,
            "seed": seed,
            "took_ms": u64::try_from(took.as_millis()).unwrap_or(u64::MAX),
            "requests": requests,
            "folder": folder,
            "dashboard": dashboard,
            "failures": failures.collect::<Vec<_>>(),
        });
        if let Some(kind) = kind {
            result["kind"] = json!(kind);
        }
        if let Some(passed) = passed {
            let passed = passed.iter();
            let passed = passed.map(|(name, it)| json!({ "source": name, "evidence": it }));
            result["passed"] = passed.collect();
        }
        return print_json(&result);
    }
    let result = if failures.is_empty() {
        "passed"
    } else {
        "failed"
    };
    let seconds = took.as_secs_f64();
    print_result(format_args!("{scenario}: {result} after {seconds:.1}s"))?;
    if *requests != RequestSummary::default() {
        print_result(requests)?;
    }
    for (expectation, evidence) in passed.into_iter().flatten() {
        let line = format!("  passed: {expectation}: {evidence}");
        print_result(readable::text(&line))?;
    }
    for failure in failures {
        print_result(format!("  {failure}").replace('\n', "\n    "))?;
    }
    if let Some(kind) = kind {
        print_result(format_args!("  kind: {kind} ({})", kind.meaning()))?;
    }
    if let Some(link) = dashboard {
        print_result(format_args!("dashboard: {link}"))?;
    }
    print_result(format_args!("run folder: {}", folder.display()))
}

/// Shows progress until it is dropped: in place on a terminal, else a line from time to time.
async fn show_progress(context: Arc<Context>, run_for: Duration) {
    let is_terminal = stderr().is_terminal();
    let begun = Instant::now();
    let mut shown = 0;
    let mut ticks = interval(if is_terminal {
        Duration::from_secs(1)
    } else {
        PROGRESS_INTERVAL
    });
    ticks.tick().await;
    loop {
        ticks.tick().await;
        let mut lines = progress(&context, begun.elapsed(), run_for);
        lines.iter_mut().for_each(readable::mask);
        // A closed output must not end the scenario.
        let _ = if is_terminal {
            // Without line wrapping, so that the lines can be counted and erased.
            let erase = "\x1b[A\x1b[2K".repeat(std::mem::replace(&mut shown, lines.len()));
            writeln!(stderr(), "{erase}\x1b[?7l{}\x1b[?7h", lines.join("\n"))
        } else {
            writeln!(stderr(), "{}", lines.join(", "))
        };
    }
}

fn progress(context: &Context, elapsed: Duration, run_for: Duration) -> Vec<String> {
    let nodes = context.cluster.inventory().snapshot().len();
    let running = context.cluster.running().len();
    let (elapsed, run_for) = (elapsed.as_secs(), run_for.as_secs());
    let mut parts = vec![format!(
        "{elapsed}s of {run_for}s, {running} of {nodes} nodes run"
    )];
    let requests = context.latencies().summary();
    if requests != RequestSummary::default() {
        parts.push(requests.to_string());
    }
    match context.latencies().waiting() {
        0 => {}
        waiting => parts.push(format!("{waiting} waiting for an answer")),
    }
    if let Ok(chain) = context.chain() {
        parts.extend(chain.last_seen().lines().next().map(str::to_owned));
    }
    if let Some(last) = context.cluster.journal().entries().last() {
        let event = format!("last: {}", last.event);
        parts.extend(event.lines().next().map(str::to_owned));
    }
    parts
}
