//! `trellis sync-check`: waits until nodes follow a public chain. `trellis_chain::sync` decides.

mod interface;
mod nodes;
mod progress;
mod report;
mod wire;

use std::{num::NonZeroU64, time::Duration};

use clap::Args;
use serde_json::json;
use trellis_chain::sync::{Conclusion, SyncReport, Verdict};

use self::{nodes::NodeArguments, progress::Progress};
use super::{
    StateArguments, Trellis, block_on,
    console::print_progress,
    exit::{FAILED, Failure, INTERRUPTED, NO_TARGET, OTHER_NETWORK},
};

/// Waits until local nodes follow the chain of a majority of public peers.
///
/// A node is synced when a majority of the peers that are not stale has its head, give or take --lag blocks, and no peer shows that the chain goes on without it. All nodes must be synced at the same time.
///
/// Exit code: 0 synced; 1 not synced in time: behind, or on a fork; 2 invalid arguments, such as the wrong interface; 3 no chain to follow, or Trellis cannot tell: the peers are too few, split or stale; 4 a node is on another network; 130 interrupted.
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(crate) struct Arguments {
    #[command(flatten)]
    nodes: NodeArguments,
    /// Longest wait
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = humantime::parse_duration)]
    within: Duration,
    /// Blocks that a node may be behind or ahead; it may always be one ahead
    #[arg(long, value_name = "BLOCKS", default_value_t = 2)]
    lag: u64,
    /// Counts a peer as stale if its head is older than both this time and 20 block intervals [default: 1m on chains that are known to be steady]
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    stall_after: Option<Duration>,
    /// Time between two reports, and between two requests for a head, in milliseconds
    #[arg(long, value_name = "MS", default_value = "1000")]
    every_ms: NonZeroU64,
    /// Prints a line of JSON for each report, and a last one with the verdict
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
    let mut check = chain.sync_check(local, public, arguments.within, arguments.stall_after);
    check.interval = Duration::from_millis(arguments.every_ms.get());
    check.lag_max = arguments.lag;

    let mut output = Progress::new(arguments.json);
    let report = block_on(async {
        let (stop, stopped) = tokio::sync::oneshot::channel();
        trellis_os::on_signals(move || _ = stop.send(()), || {})?;
        tokio::select! {
            report = check.conclude(|progress| output.print(progress)) => Ok(Some(report)),
            Some(advice) = mismatch => Err(Failure::usage(readable::line(&advice))),
            _ = stopped => Ok(None),
        }
    })??;
    let Some(Conclusion {
        report, text: says, ..
    }) = report
    else {
        output.print_last(json!({"verdict": "interrupted"}), INTERRUPTED);
        return Err(Failure::new(INTERRUPTED, "interrupted before a verdict"));
    };
    let code = exit_code(&report.progress.verdict.verdict);
    let mut line = report::to_json(&report.progress);
    line["timed_out"] = json!(report.timed_out);

    line["says"] = json!(says);
    output.print_last(line, code);
    if code != 0 {
        return Err(Failure::new(
            code,
            readable::line(&explain(&report, says, arguments.within)),
        ));
    }
    if !arguments.json {
        print_progress(readable::line(&says));
    }
    Ok(())
}

fn exit_code(verdict: &Verdict) -> u8 {
    match verdict {
        Verdict::Synced => 0,
        Verdict::NoTarget(_) => NO_TARGET,
        Verdict::OtherNetwork { .. } => OTHER_NETWORK,
        _ => FAILED,
    }
}

fn explain(report: &SyncReport, says: String, within: Duration) -> String {
    if !report.timed_out {
        return says;
    }
    let within = humantime::format_duration(within);

    format!("not synced within {within}: {says}")
}
