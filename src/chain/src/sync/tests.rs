//! The check with nodes in memory, which have only the required calls of a source.

use super::*;
use crate::{
    id::BlockId,
    testing::{Fault, MemoryNode},
};

fn peers_at(height: usize) -> [Arc<MemoryNode>; 3] {
    let peers = ["peer-1", "peer-2", "peer-3"].map(MemoryNode::new);
    for peer in &peers {
        peer.grow(height, 1);
    }
    peers
}

/// These nodes give no times, and have a new block only when a test makes one.
fn check(local: &Arc<MemoryNode>, public: &[Arc<MemoryNode>]) -> SyncCheck {
    let mut check = steady_check(local, public);
    check.rules.is_steady = false;
    check
}

fn steady_check(local: &Arc<MemoryNode>, public: &[Arc<MemoryNode>]) -> SyncCheck {
    let source = |node: &Arc<MemoryNode>| -> Arc<dyn ChainSource> { Arc::clone(node) as _ };
    let public = public.iter().map(source).collect();
    SyncCheck::new(vec![source(local)], public, Duration::from_mins(5))
}

#[tokio::test(start_paused = true)]
async fn progress_is_reported_until_the_node_is_synced() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(200));
    let mut lines = Vec::new();

    let report = check(&local, &peers)
        .run(|progress| {
            lines.push(progress.to_string());
            if local.tip() != peers[0].tip() {
                local.grow(20, 1);
            }
        })
        .await;

    assert!(report.progress.verdict.is_synced() && !report.timed_out);
    let line = "NODE_1 at 100, 100 to go at 20.0 blocks/s, done in 5s";
    assert!(lines.iter().any(|it| it.contains(line)), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn each_problem_has_its_own_verdict() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(30));
    local.grow(10, 1);
    let verdict = async |public: &[Arc<MemoryNode>]| {
        let report = steady_check(&local, public).run(|_| {}).await;
        assert!(!report.progress.verdict.is_synced());
        report.progress.verdict.verdict
    };

    assert_eq!(verdict(&[]).await, Verdict::NoTarget(NoTarget::NoPeers));
    let stalled = verdict(&peers).await;
    std::assert_matches!(stalled, Verdict::NoTarget(NoTarget::Stalled { at, .. }) if at.height == 30);

    let others = [MemoryNode::new("peer-4"), MemoryNode::new("peer-5")];
    for peer in &others {
        peer.grow(30, 2);
    }
    let (one, other) = (Arc::clone(&peers[0]), Arc::clone(&others[0]));
    let split = verdict(&[one, Arc::clone(&peers[1]), other, Arc::clone(&others[1])]).await;
    let Verdict::NoTarget(NoTarget::Split {
        branches,
        common: Some(common),
    }) = split
    else {
        panic!("{split:?}");
    };
    assert_eq!(common.height, 0);
    assert_eq!(
        branches.iter().map(|(_, count)| *count).collect::<Vec<_>>(),
        [2, 2]
    );

    peers[1].set_fault(Fault::Refuses);
    peers[2].set_fault(Fault::Hangs);
    let few = NoTarget::TooFew {
        usable: 1,
        needed: 2,
    };
    assert_eq!(verdict(&peers).await, Verdict::NoTarget(few));

    let foreign = MemoryNode::of_network("NODE_2", 1);
    let report = check(&foreign, &peers_at(30)).run(|_| {}).await;
    std::assert_matches!(
        report.progress.verdict.verdict,
        Verdict::OtherNetwork { .. }
    );
    assert!(!report.timed_out, "waiting does not help");
}

#[tokio::test(start_paused = true)]
async fn a_peer_with_false_data_is_named_and_does_not_count() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(30));
    local.follow(&peers[0]);
    for fault in [Fault::InflatesHeight(1_000), Fault::Forges] {
        peers[2].set_fault(fault);

        let verdict = check(&local, &peers).run(|_| {}).await.progress.verdict;

        assert!(verdict.is_synced(), "{verdict}");
        assert_eq!(verdict.target.unwrap().height, 30);
        std::assert_matches!(verdict.peers[2].state, PeerState::Lying { .. }, "{verdict}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_grafts_the_target_on_a_fork_has_no_effect() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(28));
    local.follow(&peers[0]);
    let fork: BlockId = local.grow(1, 3);
    for peer in &peers {
        peer.grow(2, 1);
    }
    peers[0].set_fault(Fault::Grafts(fork));
    let check = check(&local, &peers);

    let verdict = check.run(|_| {}).await.progress.verdict;

    assert_eq!(verdict.verdict, Verdict::Forked, "{verdict}");
    let state = &verdict.locals[0].state;
    std::assert_matches!(state, LocalState::Forked { common, depth: 1 } if common.height == 28);
}

#[tokio::test(start_paused = true)]
async fn a_missing_peer_does_not_let_a_stale_one_decide() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(10));
    local.follow(&peers[0]);
    peers[1].grow(20, 1);
    peers[2].set_fault(Fault::Refuses);
    let check = check(&local, &peers);

    let verdict = check.run(|_| {}).await.progress.verdict;

    assert_eq!(
        verdict.verdict,
        Verdict::NoTarget(NoTarget::TooFew {
            usable: 1,
            needed: 2
        })
    );
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_cannot_know_confirms_no_node() {
    for (height, own, third, reason) in [
        (10, 0, 400, "peer-3 has 400 more blocks"),
        (10, 1, 20, "peer-3 is on another branch"),
        (10, 9, 0, "peer-1 lacks its last 9 blocks"),
        (0, 0, 0, "peer-1 has only the genesis block"),
    ] {
        let local = MemoryNode::new("NODE_1");
        let peers = peers_at(height);
        local.follow(&peers[0]);
        local.grow(own, 2);
        peers[2].grow(third, 1);
        let check = check(&local, &peers);

        let Conclusion { report, text, .. } = check.conclude(|_| {}).await;

        std::assert_matches!(
            report.progress.verdict.verdict,
            Verdict::NoTarget(_),
            "{text}"
        );
        assert!(
            text.starts_with("cannot tell") && text.contains(reason),
            "{text}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn peers_that_are_split_above_the_node_give_no_target() {
    let (local, [one, other, _]) = (MemoryNode::new("NODE_1"), peers_at(10));
    local.follow(&one);
    one.grow(10, 1);
    other.grow(12, 2);

    let verdict = check(&local, &[one, other])
        .run(|_| {})
        .await
        .progress
        .verdict;

    let is_split = matches!(verdict.verdict, Verdict::NoTarget(NoTarget::Split { .. }));
    assert!(is_split, "{verdict}");
}

#[tokio::test(start_paused = true)]
async fn a_pass_names_the_peer_that_gave_no_head() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(10));
    local.follow(&peers[0]);
    peers[2].set_fault(Fault::Refuses);

    let text = check(&local, &peers).conclude(|_| {}).await.text;

    assert!(text.contains("2 of 3 peers; peer-3 gave no head"), "{text}");
}

#[tokio::test(start_paused = true)]
async fn a_steady_chain_without_times_passes_only_after_a_new_block() {
    // In the second row, the first peer only catches up with the others.
    for (growing, is_synced) in [(0, false), (1, false), (3, true)] {
        let local = MemoryNode::new("NODE_1");
        let peers = peers_at(10);
        peers[1].grow(1, 1);
        peers[2].grow(1, 1);
        local.follow(&peers[1]);
        let mut late = peers[..growing].iter();

        let check = steady_check(&local, &peers).conclude(|progress| {
            if progress.elapsed > Duration::from_secs(10)
                && let Some(peer) = late.next()
            {
                peer.grow(1, 1);
                if peer.tip() != peers[0].tip() {
                    local.follow(peer);
                }
            }
        });
        let Conclusion { report, text, .. } = check.await;

        assert_eq!(report.progress.verdict.is_synced(), is_synced, "{text}");
        assert_eq!(text.contains("has no known age"), !is_synced, "{text}");
    }
}
