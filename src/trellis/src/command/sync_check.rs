//! `trellis sync-check`: waits until nodes follow a public chain, or checks that they keep doing so. `trellis_chain::sync` decides.

mod interface;
mod nodes;
mod progress;
mod report;
mod soak;
mod wire;

use std::{num::NonZeroU64, time::Duration};

use clap::Args;
use serde_json::{Value, json};
use trellis_chain::sync::{Conclusion, SYNCED_WITHIN, SyncRules, SyncWatch, Verdict};

use self::{nodes::NodeArguments, progress::Progress, soak::Nodes};
use super::{
    StateArguments, Trellis, block_on,
    console::print_progress,
    exit::{FAILED, Failure, INTERRUPTED, NO_TARGET, OTHER_NETWORK},
};

/// Waits until local nodes follow the chain of a majority of public peers.
///
/// A node is synced when a majority of the peers that are not stale sees it reach their head within 5 seconds and their final block, their chain is live, and no peer shows that the chain goes on without it. All nodes must be synced at the same time.
///
/// Exit codes:
///   0 synced
///   1 not synced in time, or not for the time of --for: behind, or on a fork
///   2 the check cannot start: invalid arguments or files, or the wrong interface
///   3 no chain to follow, or Trellis cannot tell: the peers are too few, split or stale
///   4 a node is on another network
///   130 interrupted
#[derive(Debug, Args)]
#[command(verbatim_doc_comment)]
pub(crate) struct Arguments {
    #[command(flatten)]
    nodes: NodeArguments,
    /// Longest wait [default: 5m, and none before --for]
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    within: Option<Duration>,
    /// Checks that the nodes stay synced for this long
    #[arg(long = "for", value_name = "TIME", value_parser = humantime::parse_duration)]
    duration: Option<Duration>,
    /// Blocks that a node may be behind or ahead, instead of a time [default: 2 on chains that make blocks on demand]
    #[arg(long, value_name = "BLOCKS")]
    lag: Option<u64>,
    /// Takes the chain for live if its head is no older than this, and a peer for stale only after this time
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    stall_after: Option<Duration>,
    /// Time between two reports, and between two requests for a head, in milliseconds
    #[arg(long, value_name = "MS", default_value = "1000")]
    every_ms: NonZeroU64,
    /// Prints a line of JSON for each report, and a last one with the verdict
    #[arg(long)]
    json: bool,
}

/// How a check has ended.
struct Outcome {
    code: u8,
    says: String,
    /// The last line of `--json`.
    line: Value,
    /// What precedes the text of a failure.
    context: String,
}

pub(crate) fn run(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
) -> Result<(), Failure> {
    // The other exit codes are verdicts, and there is none before the nodes have been asked.
    let prepare = || {
        let chain = arguments.nodes.chain(trellis, state)?;
        let addresses = arguments.nodes.addresses(state)?;
        let sources = addresses.sources(&*chain)?;
        Ok((chain, addresses, sources))
    };
    let (chain, addresses, (local, public)) = prepare().map_err(Failure::into_usage)?;
    let all = [&local[..], &public].concat();
    let mismatch = interface::mismatch(&all, local.len(), || addresses.with_known_interfaces());
    let rules = SyncRules {
        lag_max: arguments.lag,
        stall_after: arguments.stall_after,
        is_steady: chain.is_steady(),
        interval: Duration::from_millis(arguments.every_ms.get()),
    };
    let nodes = Nodes::new(local, public);

    let mut output = Progress::new(arguments.json);
    let outcome = block_on(async {
        let (stop, stopped) = tokio::sync::oneshot::channel();
        trellis_os::on_signals(move || _ = stop.send(()), || {})
            .map_err(|error| Failure::from(error).into_usage())?;
        let (watch, _runtime) = SyncWatch::start(nodes.clone(), rules);
        let check = async {
            let mut waited = None;
            if arguments.within.is_some() || arguments.duration.is_none() {
                let within = arguments.within.unwrap_or(SYNCED_WITHIN);
                waited = Some(wait(&watch, within, &mut output).await?);
            }
            let may_go_on = waited.as_ref().is_none_or(|it| it.code == 0);
            let Some(duration) = arguments.duration.filter(|_| may_go_on) else {
                return Ok(waited);
            };
            tokio::select! {
                outcome = nodes.stay_synced(&watch, duration, &mut output) => Ok(Some(outcome)),
                Err(failure) = nodes.follow_clusters(&addresses, &*chain, state) => Err(failure),
            }
        };
        tokio::select! {
            outcome = check => outcome,
            Some(advice) = mismatch => Err(Failure::usage(readable::line(&advice))),
            _ = stopped => Ok(None),
        }
    })
    .map_err(Failure::into_usage)??;
    let Some(mut outcome) = outcome else {
        output.print_last(json!({"verdict": "interrupted"}), INTERRUPTED);
        return Err(Failure::new(INTERRUPTED, "interrupted before a verdict"));
    };
    let (code, says) = (outcome.code, outcome.says);
    outcome.line["says"] = json!(says);
    output.print_last(outcome.line, code);
    if code != 0 {
        return Err(Failure::new(
            code,
            readable::line(&(outcome.context + &says)),
        ));
    }
    if !arguments.json {
        print_progress(readable::line(&says));
    }
    Ok(())
}

async fn wait(
    watch: &SyncWatch,
    within: Duration,
    output: &mut Progress,
) -> Result<Outcome, Failure> {
    let Conclusion { report, text, .. } = watch.conclude(within, |it| output.print(it)).await?;
    let mut line = report::to_json(&report.progress);
    line["timed_out"] = json!(report.timed_out);
    let limit = report.timed_out.then(|| humantime::format_duration(within));
    Ok(Outcome {
        code: exit_code(&report.progress.verdict.verdict),
        says: text,
        line,
        context: limit.map_or_default(|it| format!("not synced within {it}: ")),
    })
}

fn exit_code(verdict: &Verdict) -> u8 {
    match verdict {
        Verdict::Synced => 0,
        Verdict::NoTarget(_) => NO_TARGET,
        Verdict::OtherNetwork { .. } => OTHER_NETWORK,
        _ => FAILED,
    }
}
