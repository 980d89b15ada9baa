//! The observer with nodes in memory that grow, fork, fail, hang and report false data.

use std::collections::HashMap;

use trellis_observation::{
    Cursor, ObservationConfig, ObservationHandle, ObservationRuntime, StaticSources,
};

use super::*;
use crate::{
    graph::BlockRef,
    id::{BlockId, TxId},
    inclusion::Inclusion,
    ledger::LedgerConfig,
    model::{Block, Mode, Transaction},
    testing::{Fault, MemoryNode, child_of},
    wallet::Submitted,
};

struct Observation {
    _runtime: ObservationRuntime<ChainObserver>,
    handle: ObservationHandle<ChainObserver>,
    seen: Cursor,
}

impl Observation {
    fn start(config: ChainObserverConfig, nodes: &[&Arc<MemoryNode>]) -> Self {
        Self::of(
            config,
            nodes.iter().map(|node| Arc::clone(node) as _).collect(),
        )
    }

    fn of(config: ChainObserverConfig, nodes: Vec<Arc<dyn ChainSource>>) -> Self {
        let sources = nodes
            .into_iter()
            .map(|node| ObservedSource::new(node.name().to_owned(), node));
        // Cycles run only when a test requests them.
        let never = ObservationConfig::default()
            .with_interval(Duration::MAX)
            .with_poll_timeout(Duration::from_secs(20));
        let observer = ChainObserver::new(config);
        let runtime = ObservationRuntime::start(observer, StaticSources::new(sources), never);
        let handle = runtime.handle();
        let seen = handle.cursor();
        Self {
            _runtime: runtime,
            handle,
            seen,
        }
    }

    async fn poll(&self) -> ChainView {
        self.handle.refresh().await.unwrap().snapshot.clone()
    }

    /// The reorgs since the last call.
    fn reorgs(&mut self) -> Vec<Reorg> {
        let backlog = self.handle.events_since(self.seen);
        self.seen = self.handle.cursor();
        backlog
            .events()
            .filter_map(ChainEvent::reorg)
            .cloned()
            .collect()
    }
}

fn from_genesis() -> ChainObserverConfig {
    ChainObserverConfig::default()
        .with_start(StartAt::Genesis)
        .with_ledger(LedgerConfig::default())
        .with_mempools()
}

fn three() -> [Arc<MemoryNode>; 3] {
    ["NODE_1", "NODE_2", "NODE_3"].map(MemoryNode::new)
}

fn head(view: &ChainView, node: &str) -> Option<u64> {
    Some(view.node(node)?.head?.height)
}

#[tokio::test(start_paused = true)]
async fn nodes_that_have_finalised_different_young_chains_are_both_followed() {
    let [one, two, long] = three();
    one.grow(20, 1);
    two.grow(30, 2);
    let config = || ChainObserverConfig::default().with_young_chains_whole();
    let view = Observation::start(config(), &[&one, &two]).poll().await;
    assert_eq!(
        ["NODE_1", "NODE_2"].map(|it| head(&view, it)),
        [Some(20), Some(30)]
    );

    long.grow(1_000, 3);
    let view = Observation::start(config(), &[&long]).poll().await;
    assert_eq!(view.graph.len(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_long_chain_is_fetched_from_the_genesis_or_the_lib() {
    let [one, two, behind] = three();
    one.grow(1_000, 1);
    two.follow(&one);
    let nodes = [&one, &two, &behind];

    let whole = Observation::start(from_genesis(), &nodes).poll().await;
    assert_eq!(whole.graph.len(), 1_001);
    assert_eq!(head(&whole, "NODE_2"), Some(1_000));
    assert!(!whole.converged(999) && whole.converged(1_000));
    let wallet = whole.wallet(&"owner".into(), &["NODE_1"], &Submitted::default());
    assert_eq!(wallet.unwrap().balance(), 0);

    let recent = Observation::start(ChainObserverConfig::default(), &nodes);
    let view = recent.poll().await;
    assert_eq!(
        view.graph.len(),
        5,
        "the last final block and those above it"
    );
    assert_eq!(head(&view, "NODE_1"), Some(1_000));
    assert_eq!(head(&view, "NODE_3"), None, "it is below the graph");
    behind.follow(&one);
    assert!(recent.poll().await.converged(0));
}

#[tokio::test(start_paused = true)]
async fn a_reorg_event_has_both_heads_and_the_removed_blocks() {
    let [one, two, _] = three();
    let fork = one.grow(3, 1);
    two.follow(&one);
    let mut observation = Observation::start(from_genesis(), &[&one, &two]);
    observation.poll().await;
    let (lost, won) = (one.grow(2, 1), two.grow(3, 2));
    assert!(
        !observation.poll().await.converged(10),
        "these are two chains"
    );
    observation.reorgs();

    one.follow(&two);
    assert!(observation.poll().await.converged(0));

    let reorgs = observation.reorgs();
    assert_eq!(reorgs.len(), 1);
    let reorg = &reorgs[0];
    assert_eq!((&*reorg.node, reorg.depth()), ("NODE_1", 2));
    assert_eq!((reorg.from.id, reorg.to.id), (lost, won));
    assert_eq!(
        reorg.common_ancestor,
        BlockRef {
            height: 3,
            id: fork
        }
    );
    assert_eq!(reorg.blocks_out.last(), Some(&lost));
}

#[tokio::test(start_paused = true)]
async fn a_reorg_is_measured_from_the_head_before_a_stepwise_retreat() {
    let [one, ..] = three();
    let mut blocks = Vec::new();
    for _ in 0..4 {
        blocks.push(child_of(one.tip(), 1, Vec::new()));
        one.grow(1, 1);
    }
    let mut observation = Observation::start(from_genesis(), &[&one]);
    observation.poll().await;
    let mut move_to = async |block: &Block| {
        one.take(block.clone());
        observation.poll().await;
        let reorg = observation.reorgs().pop()?;
        Some((reorg.from.id, reorg.depth(), reorg.blocks_out.len()))
    };
    let old = blocks[3].id;
    assert_eq!(move_to(&blocks[2]).await, Some((old, 1, 1)));
    assert_eq!(move_to(&blocks[2]).await, None);
    assert_eq!(move_to(&blocks[1]).await, Some((old, 2, 2)));
    let other = child_of(blocks[0].id, 2, Vec::new());
    assert_eq!(move_to(&other).await, Some((old, 3, 3)));

    // The retreat has ended, and so does one after which the node gets its blocks back.
    assert_eq!(move_to(&blocks[3]).await, Some((other.id, 1, 1)));
    assert_eq!(move_to(&blocks[0]).await, Some((old, 3, 3)));
    assert_eq!(move_to(&blocks[1]).await, None);
    assert_eq!(move_to(&other).await, Some((blocks[1].id, 1, 1)));

    // The other branch may also begin where a retreat has ended.
    assert_eq!(move_to(&blocks[0]).await, Some((other.id, 1, 1)));
    assert_eq!(move_to(&blocks[3]).await, Some((other.id, 1, 1)));
}

#[tokio::test(start_paused = true)]
async fn random_moves_update_the_heads_and_report_each_reorg() {
    for seed in 1..30_u64 {
        let nodes = three();
        let mut observation = Observation::start(from_genesis(), &nodes.each_ref());
        let mut random = seed.wrapping_mul(0x2545_f491_4f6c_dd1d);
        let mut dice = |sides: u64| {
            random ^= random << 13;
            random ^= random >> 7;
            random ^= random << 17;
            usize::try_from(random % sides).unwrap()
        };
        // The head of each node, and its head before it began to retreat.
        let mut heads: HashMap<Arc<str>, (BlockId, BlockId)> = HashMap::new();
        for _ in 0..30 {
            for node in &nodes {
                match dice(6) {
                    0 | 1 => {
                        node.grow(dice(3), u8::try_from(dice(3)).unwrap());
                    }
                    2 => node.follow(&nodes[dice(3)]),
                    3 => node.set_fault(Fault::Refuses),
                    _ => node.set_fault(Fault::None),
                }
            }
            let view = observation.poll().await;
            let mut expected = Vec::new();
            for node in view.running() {
                let tip = node.current_tip().unwrap();
                let (last, from) = heads.entry(Arc::clone(&node.name)).or_insert((tip, tip));
                let lacks = |block: &BlockId, tip: &BlockId| {
                    view.graph.is_on_chain_of(block, tip) == Some(false)
                };
                if lacks(last, &tip) || lacks(from, &tip) && lacks(&tip, from) {
                    expected.push((*from, tip));
                }
                if lacks(&tip, last) {
                    *from = tip;
                }
                *last = tip;
            }
            let reorgs = observation.reorgs().into_iter();
            let moves: Vec<_> = reorgs.map(|reorg| (reorg.from.id, reorg.to.id)).collect();
            assert_eq!(moves, expected);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_change_is_lost_while_a_node_is_unreachable() {
    let [one, two, _] = three();
    two.set_mode(Mode::Bootstrapping);
    let mut observation = Observation::start(from_genesis(), &[&one, &two]);
    observation.poll().await;
    observation.reorgs();

    two.set_fault(Fault::Refuses);
    one.grow(50, 1);
    let view = observation.poll().await;
    assert_eq!(view.running().count(), 1);
    let why = view.node("NODE_2").unwrap().failing.clone().unwrap();
    assert!(why.contains("does not support this call"), "{why}");
    two.follow(&one);
    two.set_mode(Mode::Online);
    two.set_fault(Fault::None);
    let view = observation.poll().await;

    assert!(view.converged(0));
    let node = view.node("NODE_2").unwrap();
    assert!(node.is_running());
    assert_eq!(node.mode(), Some(&Mode::Online));
    assert_eq!(node.head, view.best_head());
    assert_eq!(node.finalised.unwrap().height, 46);
    assert!(observation.reorgs().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_node_that_hangs_does_not_delay_the_others() {
    for fault in [Fault::Hangs, Fault::HangsOnBlocks] {
        let nodes = three();
        let observation = Observation::start(from_genesis(), &nodes.each_ref());
        observation.poll().await;
        nodes[0].grow(5, 1);
        nodes[1].follow(&nodes[0]);
        nodes[2].follow(&nodes[0]);
        nodes[2].grow(1, 1);
        nodes[0].set_fault(fault);

        let view = observation.poll().await;

        assert_eq!(head(&view, "NODE_2"), Some(5), "{fault:?}");
        assert_eq!(head(&view, "NODE_3"), Some(6), "{fault:?}");
        let answers = view.node("NODE_1").unwrap().is_running();
        assert_eq!(answers, fault == Fault::HangsOnBlocks);
    }
}

#[tokio::test(start_paused = true)]
async fn a_false_height_has_no_effect() {
    for config in [from_genesis(), ChainObserverConfig::default()] {
        for excess in [1_000, u64::MAX] {
            let nodes = three();
            nodes[0].grow(50, 1);
            nodes[1].follow(&nodes[0]);
            nodes[2].follow(&nodes[0]);
            nodes[0].set_fault(Fault::InflatesHeight(excess));
            let observation = Observation::start(config.clone(), &nodes.each_ref());
            observation.poll().await;
            nodes[0].grow(1, 1);

            let view = observation.poll().await;

            assert_eq!(view.node("NODE_1").unwrap().height(), Some(51));
            assert_eq!(head(&view, "NODE_2"), Some(50));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn blocks_below_the_common_lib_are_pruned() {
    let [one, two, _] = three();
    let observation = Observation::start(from_genesis(), &[&one, &two]);
    one.grow(500, 1);
    two.follow(&one);
    observation.poll().await;
    assert_eq!(
        observation.poll().await.graph.lowest().unwrap().height,
        496 - 256
    );

    // A node that is down does not prevent pruning.
    two.set_fault(Fault::Refuses);
    one.grow(500, 1);
    let view = observation.poll().await;
    assert_eq!(view.common_final.unwrap().height, 996);
    assert_eq!(view.graph.lowest().unwrap().height, 996 - 256);
}

#[tokio::test(start_paused = true)]
async fn a_transaction_of_a_lost_branch_is_pending_until_it_is_included_again() {
    let [one, two, _] = three();
    let transaction = Transaction {
        id: TxId::from_bytes([7; 32]),
        inputs: Vec::new(),
        outputs: Vec::new(),
    };
    let with = |parent, salt| child_of(parent, salt, vec![transaction.clone()]);
    let observation = Observation::start(from_genesis(), &[&one, &two]);
    one.take(with(one.tip(), 1));
    let block = BlockRef {
        height: 1,
        id: one.tip(),
    };
    two.grow(2, 2);
    let view = observation.poll().await;
    let state = |view: &ChainView, node| view.inclusion(&transaction.id, &[node]).unwrap();
    assert_eq!(state(&view, "NODE_1"), Inclusion::Included { block });
    let blocks = vec![block];
    assert_eq!(state(&view, "NODE_2"), Inclusion::OtherBranch { blocks });

    one.follow(&two);
    one.set_mempool(vec![transaction.id]);
    assert_eq!(
        state(&observation.poll().await, "NODE_1"),
        Inclusion::Pending
    );

    one.take(with(one.tip(), 3));
    let block = BlockRef {
        height: 3,
        id: one.tip(),
    };
    let view = observation.poll().await;
    assert_eq!(state(&view, "NODE_1"), Inclusion::Included { block });
    assert_eq!(
        view.inclusion(&transaction.id, &["NODE_1", "NODE_2"]),
        Some(Inclusion::Pending)
    );

    one.grow(400, 3);
    two.follow(&one);
    observation.poll().await;
    let view = observation.poll().await;
    assert!(!view.graph.contains(&block.id), "it was pruned");
    assert_eq!(state(&view, "NODE_2"), Inclusion::Finalised { block });
}

#[tokio::test(start_paused = true)]
async fn a_transaction_is_not_final_while_a_node_does_not_answer() {
    let [one, two, _] = three();
    let id = TxId::from_bytes([7; 32]);
    let transaction = Transaction {
        id,
        inputs: Vec::new(),
        outputs: Vec::new(),
    };
    one.take(child_of(one.tip(), 1, vec![transaction]));
    one.grow(10, 1);
    two.set_fault(Fault::Refuses);

    let view = Observation::start(from_genesis(), &[&one, &two])
        .poll()
        .await;

    let state = view.inclusion(&id, &["NODE_1"]).unwrap();
    std::assert_matches!(state, Inclusion::Included { .. }, "{state}");
}

#[tokio::test(start_paused = true)]
async fn each_new_block_is_in_one_event() {
    let [one, two, _] = three();
    let observation = Observation::start(from_genesis(), &[&one, &two]);
    for _ in 0..2 {
        one.grow(2, 1);
        two.follow(&one);
        observation.poll().await;
    }
    let mut heights = Vec::new();
    for event in observation.handle.events_since(Cursor::START).events() {
        if let ChainEvent::Blocks(blocks) = event {
            heights.extend(blocks.iter().map(|block| block.height));
        }
    }
    assert_eq!(heights, [0, 1, 2, 3, 4]);
}

mod finality;
mod rough;
mod search;
mod silence;
