//! One report as JSON, with stable names for scripts.

use serde_json::{Value, json};
use trellis_chain::{
    BlockId, BlockRef,
    sync::{LocalStatus, NoTarget, PeerState, PeerStatus, SyncProgress, Verdict},
};

pub(super) fn to_json(progress: &SyncProgress) -> Value {
    let verdict = &progress.verdict;
    let locals = verdict.locals.iter().map(local);
    let word = match &verdict.verdict {
        Verdict::Synced => "synced",
        Verdict::Forked => "forked",
        Verdict::NoTarget(_) => "no_target",
        Verdict::OtherNetwork { .. } => "other_network",
        Verdict::NotYet => "not_yet",
    };
    let mut line = json!({
        "elapsed_ms": u64::try_from(progress.elapsed.as_millis()).unwrap_or(u64::MAX),
        "verdict": word,
        "target": verdict.target.as_ref().map(place),
        "peers": verdict.peers.iter().map(peer).collect::<Vec<_>>(),
        "locals": locals.collect::<Vec<_>>(),
    });
    match &verdict.verdict {
        Verdict::NoTarget(why) => line["no_target"] = no_target(why),
        Verdict::OtherNetwork { node, its, theirs } => {
            let shown = |id: &BlockId| (its != theirs).then(|| id.to_string());
            let (its, theirs) = (shown(its), shown(theirs));
            line["other_network"] = json!({"node": &**node, "its": its, "theirs": theirs});
        }
        _ => {}
    }
    line
}

fn place(place: &BlockRef) -> Value {
    json!({"height": place.height, "id": place.id.to_string()})
}

fn no_target(why: &NoTarget) -> Value {
    let mut line = match why {
        NoTarget::NoPeers => json!({"why": "no_peers"}),
        NoTarget::TooFew { usable, needed } => {
            json!({"why": "too_few", "usable": usable, "needed": needed})
        }
        NoTarget::Split { branches, common } => {
            let branches = branches.iter();
            let branches =
                branches.map(|(head, peers)| json!({"head": place(head), "peers": peers}));
            let branches: Vec<Value> = branches.collect();
            json!({"why": "split", "branches": branches, "common": common.as_ref().map(place)})
        }
        NoTarget::Stalled { at, since } => {
            json!({"why": "stalled", "at": place(at), "since_s": since.as_secs_f64()})
        }
    };
    line["says"] = json!(why.to_string());
    line
}

fn peer(status: &PeerStatus) -> Value {
    let state = match &status.state {
        PeerState::Agrees => "agrees",
        PeerState::Behind { .. } => "behind",
        PeerState::Elsewhere => "elsewhere",
        PeerState::Stalled { .. } => "stalled",
        PeerState::Unreachable { .. } => "unreachable",
        PeerState::Lying { .. } => "lying",
        PeerState::Undecided => "undecided",
    };
    let text = status.state.to_string();
    json!({"name": &*status.name, "height": status.height, "state": state, "says": text})
}

fn local(status: &LocalStatus) -> Value {
    json!({
        "name": &*status.name,
        "height": status.height,
        "state": status.state.word(),
        "says": status.state.to_string(),
        "behind": status.behind,
        "blocks_per_second": status.blocks_per_second,
        "time_to_go_s": status.time_to_go.map(|time| time.as_secs_f64()),
    })
}
