//! `trellis sync-check`: waits until nodes follow a public chain. `trellis_chain::sync` decides.

mod interface;
mod nodes;
mod report;

use std::{
    num::NonZeroU64,
    time::{Duration, Instant},
};

use clap::Args;
use serde_json::{Value, json};
use trellis_chain::sync::{NoTarget, SyncCheck, SyncProgress, SyncReport, Verdict};

use self::nodes::NodeArguments;
use super::{
    StateArguments, Trellis, block_on,
    console::{print_json_line, print_progress},
    exit::{FAILED, Failure, INTERRUPTED, NO_TARGET, OTHER_NETWORK},
    signals::Signals,
};

/// Time between two lines of progress.
const PROGRESS_EVERY: Duration = Duration::from_secs(3);

/// Waits until local nodes follow the chain of a majority of public peers.
///
/// The majority counts all given peers, reachable or not. Two peers agree if one's head is an ancestor of the other's. The nodes are synced when all of them are on that chain at the same time, at most --lag blocks behind.
///
/// Exit code: 0 synced; 1 not synced in time, or on a fork; 2 invalid arguments, such as the wrong interface; 3 no chain to follow: too few valid peers, no majority, or no new blocks; 4 a node is on another network; 130 interrupted.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(crate) struct Arguments {
    #[command(flatten)]
    nodes: NodeArguments,
    /// Longest wait
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = humantime::parse_duration)]
    within: Duration,
    /// Blocks that a node may be behind
    #[arg(long, value_name = "BLOCKS", default_value_t = 2)]
    lag: u64,
    /// Time without a new block after which a majority of peers stalls [default: 1m; unlimited on chains that are mined on request, such as Bitcoin]
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    stall_after: Option<Duration>,
    /// Time between two checks, in milliseconds
    #[arg(long, value_name = "MS", default_value = "1000")]
    every_ms: NonZeroU64,
    /// Prints a line of JSON for each check, and a last one with the verdict
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
) -> Result<(), Failure> {
    let chain = arguments.nodes.chain(trellis, state)?;
    let addresses = arguments.nodes.addresses(state)?;
    let (local, public) = addresses.sources(&*chain)?;
    let (all, locals) = ([&local[..], &public].concat(), local.len());
    let mismatch = interface::mismatch(&all, locals, || addresses.with_known_interfaces());
    let mut check = SyncCheck::new(local, public, arguments.within);
    check.interval = Duration::from_millis(arguments.every_ms.get());
    check.lag_max = arguments.lag;
    check.stall_after = arguments.stall_after.or(chain.stalls_after());
    let mut output = Output {
        json: arguments.json,
        checks: 0,
        printed: None,
    };
    let report = block_on(async {
        let mut signals = Signals::install()?;
        tokio::select! {
            report = check.run(|progress| output.progress(progress)) => Ok(Some(report)),
            Some(advice) = mismatch => Err(Failure::usage(readable::line(&advice))),
            () = signals.next() => Ok(None),
        }
    })??;
    let Some(report) = report else {
        output.last(json!({"verdict": "interrupted"}), INTERRUPTED);
        return Err(Failure::new(INTERRUPTED, "interrupted before a verdict"));
    };
    let code = exit_code(&report.progress.verdict.verdict);
    let mut line = report::to_json(&report.progress);
    line["timed_out"] = json!(report.timed_out);
    line["says"] = json!(report.progress.verdict.to_string());
    output.last(line, code);
    if code != 0 {
        return Err(Failure::new(
            code,
            readable::line(&explain(&report, arguments.within)),
        ));
    }
    if !arguments.json {
        print_progress(readable::line(&report.progress.verdict.to_string()));
    }
    Ok(())
}

/// Prints progress as text or as lines of JSON.
struct Output {
    json: bool,
    checks: u64,
    printed: Option<Instant>,
}

impl Output {
    fn progress(&mut self, progress: &SyncProgress) {
        self.checks += 1;
        if self.json {
            let mut line = report::to_json(progress);
            line["look"] = json!(self.checks);
            print_json_line(line);
        } else if self
            .printed
            .is_none_or(|last| last.elapsed() >= PROGRESS_EVERY)
        {
            print_progress(readable::line(&progress.to_string()));
            self.printed = Some(Instant::now());
        }
    }

    fn last(&self, mut line: Value, code: u8) {
        if self.json {
            line["done"] = json!(true);
            line["looks"] = json!(self.checks);
            line["exit_code"] = json!(code);
            print_json_line(line);
        }
    }
}

fn exit_code(verdict: &Verdict) -> u8 {
    match verdict {
        Verdict::Synced => 0,
        Verdict::NoTarget(_) => NO_TARGET,
        Verdict::OtherNetwork { .. } => OTHER_NETWORK,
        _ => FAILED,
    }
}

fn explain(report: &SyncReport, within: Duration) -> String {
    let verdict = &report.progress.verdict;
    if !report.timed_out {
        return verdict.to_string();
    }
    let within = humantime::format_duration(within);
    let hint = match &verdict.verdict {
        Verdict::NoTarget(NoTarget::TooFew { .. }) => {
            "; check the connection to the peers, or use others"
        }
        Verdict::NoTarget(NoTarget::Split { .. }) => {
            "; wait until the peers agree, or use only those that you trust"
        }
        _ => "",
    };
    format!("not synced within {within}: {verdict}{hint}")
}
