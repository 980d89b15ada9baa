//! The file calls that a run has shown, as the table keeps them.

use trellis_harness::Offer;
use trellis_runtime::Listing;

use super::Aim;
use crate::{
    subject::System,
    table::{Calls, Phase, Trial},
    verdict::Record,
};

/// The same as [`calls_of`] for the `offer` of a worker.
pub(crate) fn offered_calls(trial: &Trial, offer: &Offer, system: &System) -> Vec<Calls> {
    let phase = match trial.crashes() {
        None => Phase::Workload,
        Some(crashes) if crashes.second.is_none() => Phase::Recovery,
        Some(_) => return Vec::new(),
    };
    vec![Calls {
        node: system.nodes[0].clone(),
        kind: None,
        phase,
        counts: offer.calls.clone(),
    }]
}

/// The file calls that the run of `trial` has shown, of all victims or only of that of an `aim`.
pub(crate) fn calls_of(trial: &Trial, record: &Record, aim: Option<&Aim>) -> Vec<Calls> {
    let only = aim.map(|it| &it.node);
    let lists = record.calls.iter().enumerate();
    let calls = lists.filter_map(|(index, (node, listed))| {
        let phase = match trial {
            // The first list of each node has what came before the random step.
            Trial::Profile(_) if index >= record.calls.len() / 2 => Phase::Workload,
            Trial::Crashes(_) if index == 0 => Phase::Workload,
            // A third crash is not tried.
            Trial::Crashes(crashes)
                if crashes.second.is_none() || listed.cause != Listing::Requested =>
            {
                Phase::Recovery
            }
            _ => return None,
        };
        let (node, kind) = match trial.crashes() {
            Some(crashes) => (crashes.node.clone(), None),
            // The profile of a node that catches up lists no other one.
            None if record.victims.is_empty() => (only?.clone(), None),
            None => record.victims.get(node)?.clone(),
        };
        Some(Calls {
            node,
            kind,
            phase,
            counts: listed.calls.clone(),
        })
    });
    calls
        .filter(|it| only.is_none_or(|node| it.node == *node))
        .collect()
}
