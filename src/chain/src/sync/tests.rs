//! The verdict compared with a count of honest peers on generated forks, and the whole check with
//! nodes in memory.

use proptest::{prelude::*, test_runner::RngSeed};

use super::{
    node::{Answer, NodeResult},
    *,
};
use crate::{
    id::BlockId,
    model::ChainIdentity,
    testing::{Fault, MemoryNode, Tree, id},
};

/// The behaviour of a generated peer.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Honest,
    Unreachable,
    OtherGenesis,
    FalseHeight,
    Forging,
}

fn any_kind() -> impl Strategy<Value = Kind> {
    prop_oneof![
        6 => Just(Kind::Honest),
        1 => Just(Kind::Unreachable),
        1 => Just(Kind::OtherGenesis),
        1 => Just(Kind::FalseHeight),
        1 => Just(Kind::Forging),
    ]
}

/// Mostly heads near the end, so that peers agree often.
fn any_head(tree: &Tree) -> impl Strategy<Value = usize> + use<> {
    let count = tree.len();
    prop_oneof![3 => count.saturating_sub(5)..count, 1 => 0..count]
}

fn answer(tree: &Tree, head: usize) -> Answer {
    Answer {
        height: tree.block_ref(head).height,
        chain: tree.chain(head).into_iter().map(id).collect(),
        identity: ChainIdentity {
            genesis: Some(id(0)),
            ..ChainIdentity::default()
        },
        ..Answer::default()
    }
}

fn seen(name: String, answer: Answer) -> NodeResult {
    NodeResult {
        name: name.into(),
        answer: Ok(answer),
    }
}

fn peer(tree: &Tree, number: usize, head: usize, kind: Kind) -> NodeResult {
    let mut peer = answer(tree, head);
    match kind {
        Kind::Honest | Kind::Unreachable => {}
        Kind::OtherGenesis => {
            peer.identity.genesis = Some(id(9_999));
            peer.chain = vec![id(9_999)];
        }
        Kind::FalseHeight => peer.height += 1_000 + number as u64,
        Kind::Forging => peer.forged = Some("the hash of the header is another one".into()),
    }
    let mut peer = seen(format!("peer-{number}"), peer);
    if kind == Kind::Unreachable {
        peer.answer = Err("no answer".into());
    }
    peer
}

fn judged(locals: &[NodeResult], peers: &[NodeResult], lag_max: u64) -> SyncVerdict {
    judge(locals, peers, lag_max, None)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn the_target_is_the_highest_block_that_a_majority_of_honest_peers_has(
        (tree, peers, local) in Tree::any().prop_flat_map(|tree| {
            let peers = prop::collection::vec((any_head(&tree), any_kind()), 1..8);
            let local = any_head(&tree);
            (Just(tree), peers, local)
        }),
        lag_max in 0..4_u64
    ) {
        let needed = peers.len() / 2 + 1;
        let honest = peers.iter().filter(|(_, kind)| *kind == Kind::Honest);
        let chains: Vec<Vec<usize>> = honest.map(|(head, _)| tree.chain(*head)).collect();
        let others = peers.iter().filter(|(_, kind)| *kind == Kind::OtherGenesis).count();
        // A majority with the same false data cannot be detected.
        prop_assume!(others < needed);
        let support = |block: &usize| chains.iter().filter(|it| it.contains(block)).count();
        let agreed = (0..tree.len()).filter(|block| support(block) >= needed);
        let agreed = agreed.max_by_key(|block| tree.block_ref(*block).height);

        let peers = peers.iter().enumerate();
        let peers: Vec<NodeResult> = peers.map(|(n, (head, kind))| peer(&tree, n, *head, *kind)).collect();
        let locals = [seen("NODE_1".to_owned(), answer(&tree, local))];
        let found = judged(&locals, &peers, lag_max);

        match (&found.verdict, agreed) {
            (Verdict::NoTarget(NoTarget::Split { branches, common }), agreed) => {
                prop_assert!(branches.len() >= 2);
                prop_assert_eq!(common.map(|it| it.id), agreed.map(id));
            }
            (Verdict::NoTarget(_), _) => prop_assert!(chains.len() < needed),
            (verdict, Some(target)) => {
                prop_assert_eq!(found.target, Some(tree.block_ref(target)));
                let behind = tree.block_ref(target).height.saturating_sub(tree.block_ref(local).height);
                let is_below = tree.chain(target).contains(&local) && behind <= lag_max;
                let is_synced = is_below || tree.chain(local).contains(&target);
                prop_assert_eq!(*verdict == Verdict::Synced, is_synced);
            }
            (verdict, None) => prop_assert!(false, "{verdict:?} without a common block"),
        }
    }

    #[test]
    fn no_minority_of_peers_can_make_a_node_count_as_synced(
        (tree, honest, liars, local) in Tree::any().prop_flat_map(|tree| {
            let honest = prop::collection::vec(any_head(&tree), 1..8);
            let lie = (any_head(&tree), 0..100_usize, any_head(&tree));
            let (liars, local) = (prop::collection::vec(lie, 0..4), any_head(&tree));
            (Just(tree), honest, liars, local)
        }),
        lag_max in 0..4_u64
    ) {
        let peers = honest.iter().map(|head| answer(&tree, *head));
        // A dishonest peer has a valid chain down to some block, on top of another chain.
        let liars = liars.into_iter().take(honest.len() - 1).map(|(tip, below, parent)| {
            let (mut liar, rest) = (answer(&tree, tip), answer(&tree, parent).chain);
            liar.chain.truncate(1 + below % liar.chain.len());
            liar.chain.extend(rest);
            liar
        });
        let peers: Vec<NodeResult> = peers.chain(liars).enumerate()
            .map(|(n, answer)| seen(format!("peer-{n}"), answer))
            .collect();
        let locals = [seen("NODE_1".to_owned(), answer(&tree, local))];

        let found = judged(&locals, &peers, lag_max);

        if found.is_synced() {
            // Then an honest peer has the target, and the node is on that chain.
            let target = found.target.unwrap().id;
            let follows = honest.iter().any(|head| {
                let chain = tree.chain(*head);
                let has = |chain: &[usize]| chain.iter().any(|block| id(*block) == target);
                has(&chain) && (chain.contains(&local) || has(&tree.chain(local)))
            });
            prop_assert!(follows);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn unknown_ancestry_is_never_a_fork(
        listed in prop::collection::vec((0..20_usize, 1..8_usize), 2..7)
    ) {
        let tree = Tree::of_parents(&(0..20).collect::<Vec<_>>());
        let nodes = listed.iter().enumerate().map(|(number, (head, known))| {
            let mut answer = answer(&tree, *head);
            answer.chain.truncate(*known);
            seen(format!("node-{number}"), answer)
        });
        let nodes: Vec<NodeResult> = nodes.collect();

        let found = judged(&nodes[..1], &nodes[1..], 2);

        let is_split = matches!(found.verdict, Verdict::NoTarget(NoTarget::Split { .. }));
        prop_assert!(!is_split && found.verdict != Verdict::Forked, "{found}");
        prop_assert!(found.peers.iter().all(|it| it.state != PeerState::Elsewhere), "{found}");
    }
}

#[test]
fn a_duplicate_peer_or_a_local_node_does_not_count() {
    let tree = Tree::of_parents(&[0, 1, 2]);
    let is_synced = |peer_ids: [&str; 4]| {
        let nodes = peer_ids.iter().enumerate().map(|(n, peer_id)| {
            let mut answer = answer(&tree, 3);
            answer.identity.peer_id = Some((*peer_id).to_owned());
            seen(format!("node-{n}"), answer)
        });
        let nodes: Vec<NodeResult> = nodes.collect();
        judged(&nodes[..1], &nodes[1..], 2).is_synced()
    };
    assert!(is_synced(["a", "b", "c", "d"]));
    assert!(is_synced(["a", "b", "b", "d"]));
    assert!(!is_synced(["a", "b", "b", "b"]));
    assert!(!is_synced(["a", "a", "b", "b"]));
}

fn peers_at(height: usize) -> [Arc<MemoryNode>; 3] {
    let peers = ["peer-1", "peer-2", "peer-3"].map(MemoryNode::new);
    for peer in &peers {
        peer.grow(height, 1);
    }
    peers
}

fn check(local: &Arc<MemoryNode>, public: &[Arc<MemoryNode>]) -> SyncCheck {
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
    let is_complete =
        |line: &&String| line.contains("NODE_1 at 100, 100 to go at 20.0 blocks/s, done in 5s");
    assert!(lines.iter().any(|line| is_complete(&line)), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn each_problem_has_its_own_verdict() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(30));
    local.grow(10, 1);
    let verdict = async |public: &[Arc<MemoryNode>]| {
        let report = check(&local, public).run(|_| {}).await;
        assert!(!report.progress.verdict.is_synced());
        report.progress.verdict.verdict
    };

    assert_eq!(verdict(&[]).await, Verdict::NoTarget(NoTarget::NoPeers));
    let stalled = verdict(&peers).await;
    assert!(matches!(stalled, Verdict::NoTarget(NoTarget::Stalled { at, .. }) if at.height == 30));

    let others = [MemoryNode::new("peer-4"), MemoryNode::new("peer-5")];
    for peer in &others {
        peer.grow(30, 2);
    }
    let (one, other) = (Arc::clone(&peers[0]), Arc::clone(&others[0]));
    let split = verdict(&[one, Arc::clone(&peers[1]), other, Arc::clone(&others[1])]).await;
    let Verdict::NoTarget(NoTarget::Split {
        branches,
        common: None,
    }) = split
    else {
        panic!("{split:?}");
    };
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
    assert!(matches!(
        report.progress.verdict.verdict,
        Verdict::OtherNetwork { .. }
    ));
    assert!(!report.timed_out, "waiting does not help");
}

#[tokio::test(start_paused = true)]
async fn a_peer_with_false_data_is_named_and_does_not_count() {
    let (local, peers) = (MemoryNode::new("NODE_1"), peers_at(30));
    local.follow(&peers[0]);
    peers[2].grow(2, 9);
    for fault in [Fault::InflatesHeight(1_000), Fault::Forges] {
        peers[2].set_fault(fault);

        let verdict = check(&local, &peers).run(|_| {}).await.progress.verdict;

        assert!(verdict.is_synced(), "{verdict}");
        assert_eq!(verdict.target.unwrap().height, 30);
        assert!(
            matches!(verdict.peers[2].state, PeerState::Lying { .. }),
            "{verdict}"
        );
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
    let mut check = check(&local, &peers);
    check.stall_after = None;

    let verdict = check.run(|_| {}).await.progress.verdict;

    assert_eq!(verdict.verdict, Verdict::Forked, "{verdict}");
    let state = &verdict.locals[0].state;
    assert!(matches!(state, LocalState::Forked { common, depth: 1 } if common.height == 28));
}
