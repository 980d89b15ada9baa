//! The end of a check in words: the evidence of a pass, or why Trellis cannot tell.

use std::{collections::BTreeSet, sync::Arc};

use super::Judge;
use crate::{
    Finality,
    sync::{
        NoTarget, SyncReport, SyncVerdict, Verdict,
        facts::{NodeFacts, PeerFacts},
        standing::{Stale, Standing, shown_age},
    },
};

/// The result of a check, with its reasons.
#[derive(Clone, Debug)]
pub struct Conclusion {
    /// The result.
    pub report: SyncReport,
    /// The same in one line.
    pub text: String,
    /// The peers that confirm no node, each with the reason.
    pub left_out: Vec<(Arc<str>, String)>,
}

impl Judge<'_> {
    pub(in crate::sync) fn conclusion(&self, report: SyncReport) -> Conclusion {
        let verdict = &report.progress.verdict;
        let network_difference = self.network_difference();
        let confirms = |peer: &usize| {
            self.standings
                .values()
                .any(|it| matches!(it.get(peer), Some(Standing::Confirms(_))))
        };
        let first = self.standings.keys().next().copied().unwrap_or_default();
        let others = (0..verdict.peers.len()).filter(|it| !confirms(it));
        let name = |peer: usize| Arc::clone(&verdict.peers[peer].name);
        let left_out = others.map(|peer| (name(peer), self.reason(verdict, first, peer)));
        let open = self.first_open(verdict);
        let mut text = match (&verdict.verdict, &network_difference, open) {
            (Verdict::Synced, ..) => format!("{verdict}; {}", self.evidence()),
            (Verdict::OtherNetwork { node, .. }, Some(difference), _) => {
                format!("{node} is on another network: {difference}")
            }
            (Verdict::NoTarget(NoTarget::Split { .. }), ..) => {
                format!("{verdict}; wait until the peers agree, or use only those that you trust")
            }
            (Verdict::NoTarget(why), _, Some(index))
                if matches!(why, NoTarget::TooFew { .. }) && verdict.target.is_some()
                    || !self.stale.is_empty()
                    || self.standings[&index]
                        .values()
                        .any(|it| *it == Standing::AwaitsBlock) =>
            {
                self.doubt(verdict, index)
            }
            (Verdict::NoTarget(NoTarget::TooFew { .. }), ..) => {
                format!("{verdict}; check the connection to the peers, or use others")
            }
            _ => verdict.to_string(),
        };
        for (_, node) in self.facts.listed().filter(|it| it.1.has_no_block()) {
            text = format!(
                "{text}; {} has no block yet, so check that it finds its peers",
                node.name
            );
        }
        Conclusion {
            text,
            left_out: left_out.collect(),
            report,
        }
    }

    fn evidence(&self) -> String {
        let locals = self.standings.keys().copied();
        let count = locals
            .clone()
            .map(|it| self.confirming(it).count())
            .min()
            .unwrap_or_default();
        let peers: Vec<&PeerFacts> = locals
            .flat_map(|it| self.confirming(it))
            .map(|(peer, _)| peer)
            .collect();
        let locals = || self.facts.listed().map(|it| it.1);
        let nodes = || peers.iter().map(|it| &it.node).chain(locals());
        let networks = || nodes().filter_map(|it| it.network.as_ref());
        let is_final =
            |node: &NodeFacts| node.finality.is_some_and(|it| it != Finality::Unreported);
        let has_finality = locals().all(is_final) && peers.iter().any(|it| is_final(&it.node));
        let age = peers.iter().filter_map(|it| it.freshness.age).min();
        let gaps = [
            (
                "block times",
                !peers.iter().any(|it| it.freshness.is_dated()),
            ),
            ("chain ids", networks().any(|it| it.chain_id.is_none())),
            (
                "peer ids",
                networks().any(|it| {
                    let is_address =
                        |id: &str| id.starts_with("localhost:") || readable::is_url(id);
                    it.peer_id.as_deref().is_none_or(is_address)
                }),
            ),
            ("final blocks", !has_finality),
        ];
        let gaps: Vec<&str> = gaps.iter().filter(|it| it.1).map(|it| it.0).collect();
        let mut parts = vec![format!(
            "confirmed by {count} of {} peers",
            self.facts.peers.len()
        )];
        let is_excused = !peers.iter().any(|it| self.rules.is_steady(it));
        let excuse = if is_excused {
            ", on a chain that makes blocks on demand"
        } else {
            ""
        };
        parts.extend(age.map(|it| format!("the head is {} old{excuse}", shown_age(it))));
        let finals = locals().filter_map(|it| it.finality.filter(|_| has_finality));
        let lowest = finals.min_by_key(|it| it.position());
        parts.extend(lowest.map(|it| format!("the final block is at {it}")));
        parts.extend(peers.iter().copied().find_map(future_date));
        let unheard = self.facts.peers.iter().filter(|it| it.heads.is_empty());
        parts.extend(unheard.map(|it| format!("{} gave no head", it.node.name)));
        parts.extend((!gaps.is_empty()).then(|| format!("not compared: {}", gaps.join(", "))));
        parts.join("; ")
    }

    fn doubt(&self, verdict: &SyncVerdict, index: usize) -> String {
        let local = &self.facts.locals[index];
        let mut parts = vec![format!("cannot tell whether {} is synced", local.name)];
        if let Verdict::NoTarget(stalled @ NoTarget::Stalled { .. }) = &verdict.verdict {
            parts.push(stalled.to_string());
        }
        for (_, node) in self.facts.listed().filter(|it| it.1.is_failing) {
            let missing = match (&node.network, node.finality) {
                (None, _) => "its identity",
                (_, None) => "its final block",
                _ => continue,
            };
            parts.push(format!(
                "{} does not give {missing}: {}",
                node.name, node.problem
            ));
        }
        for (peer, status) in verdict.peers.iter().enumerate() {
            let reason = self.reason(verdict, index, peer);
            parts.push(format!("{} {reason}", status.name));
        }
        parts.extend(self.facts.peers.iter().find_map(future_date));
        let remedies = (0..verdict.peers.len()).filter_map(|peer| self.remedy(index, peer));
        let remedies = readable::joined(remedies.collect::<BTreeSet<_>>(), ", or ");
        parts.push(format!("to tell, {remedies}"));
        parts.join("; ")
    }

    /// What a peer says about the node with this `index`.
    fn reason(&self, verdict: &SyncVerdict, index: usize, peer: usize) -> String {
        let facts = &self.facts.peers[peer];
        if let Some(blocks) = self.lead_of_live_branch(index, peer) {
            return format!(
                "is on another branch, which is {blocks} blocks longer and may still grow"
            );
        }
        let standing = self.standings.get(&index).and_then(|it| it.get(&peer));
        match (standing, facts.heads.front()) {
            (Some(it @ (Standing::Unidentified | Standing::Pending)), _)
                if facts.node.is_failing =>
            {
                format!("{it} ({})", facts.node.problem)
            }
            _ if facts.node.has_no_block() => "has no block yet".to_owned(),
            (Some(Standing::LeftBehind), _) if facts.freshness.age.is_none() => {
                "is on another branch, whose age is unknown".to_owned()
            }
            (Some(Standing::AwaitsBlock), _) => match facts.freshness.age {
                Some(age) => format!(
                    "agrees, but its head is {} old, and the next block is overdue",
                    shown_age(age.max(facts.node.unchanged_for()))
                ),
                None => "agrees, but its head has no known age and has not grown".to_owned(),
            },
            (Some(standing), _) => standing.to_string(),
            (None, Some(head)) if facts.node.head.is_none() => format!(
                "was at height {}, and {}",
                head.height, verdict.peers[peer].state
            ),
            (None, _) => verdict.peers[peer].state.to_string(),
        }
    }

    fn lead_of_live_branch(&self, index: usize, peer: usize) -> Option<u64> {
        let standing = self.standings.get(&index)?.get(&peer)?;
        let lead = self
            .rules
            .lead_of_live_branch(self.facts, &self.facts.peers[peer], index);
        lead.filter(|_| *standing != Standing::OtherNetwork)
    }

    fn remedy(&self, index: usize, peer: usize) -> Option<&'static str> {
        if self.lead_of_live_branch(index, peer).is_some() {
            return Some("find out which branch is right, and list only its peers");
        }
        let is_dated = self.facts.peers[peer].freshness.is_dated();
        remedy(self.standings[&index].get(&peer), is_dated)
    }
}

fn future_date(peer: &PeerFacts) -> Option<String> {
    let ahead = shown_age(peer.freshness.dated_ahead?);
    Some(format!(
        "the head of {} is dated {ahead} in the future, so its age is unknown",
        peer.node.name
    ))
}

fn remedy(standing: Option<&Standing>, is_dated: bool) -> Option<&'static str> {
    Some(match standing {
        Some(Standing::Confirms(_)) => return None,
        Some(Standing::Lower(_) | Standing::Empty) => "wait for the next block of the peers",
        Some(Standing::MoreFinal { .. }) => {
            "wait until the peers finalize more blocks, and check why the node does not"
        }
        Some(Standing::AwaitsBlock) if is_dated => {
            "wait for the next block (if such a pause is usual, allow a longer stall, as with --stall-after)"
        }
        Some(Standing::AwaitsBlock) => {
            "wait for the next block (a [chain] table can also give the `time` of a block, or say `steady = false`)"
        }
        Some(Standing::Stale(Stale::Old(_))) => {
            "list current peers (if such a pause is usual, state `block_time` or `steady = false` in the application file, or allow a longer stall, as with --stall-after)"
        }
        Some(Standing::Stale(Stale::Late(_))) => {
            "check the clock of this machine, or wait until the peers have caught up (a development chain with a clock of its own needs `steady = false`)"
        }
        Some(Standing::Higher(_) | Standing::Forked | Standing::LeftBehind) => {
            "list more peers that you trust"
        }
        Some(Standing::Unidentified | Standing::Pending | Standing::Stale(Stale::Downloading)) => {
            "wait longer"
        }
        Some(Standing::OtherNetwork) | None => "replace the peers without a valid answer",
    })
}
