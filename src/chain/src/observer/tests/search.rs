//! The search for transactions that are older than the observation.

use super::*;

const OLD: TxId = TxId::from_bytes([1; 32]);
const ABSENT: TxId = TxId::from_bytes([2; 32]);

/// Observes a node that has `OLD` in block 1, and `second` as the transactions of block 2.
fn observed(second: Option<Vec<Transaction>>, more: usize) -> (Observation, TransactionSearch) {
    let node = MemoryNode::new("NODE_1");
    let old = Transaction {
        id: OLD,
        inputs: Vec::new(),
        outputs: Vec::new(),
    };
    node.take(child_of(node.tip(), 1, vec![old]));
    node.take(Block {
        transactions: second,
        ..child_of(node.tip(), 1, Vec::new())
    });
    node.grow(more, 1);
    let mut config = ChainObserverConfig::default();
    let search = TransactionSearch::add_to(&mut config);
    (Observation::start(config, &[&node]), search)
}

#[tokio::test(start_paused = true)]
async fn old_blocks_are_read_once_a_transaction_is_named() {
    let (observation, search) = observed(Some(Vec::new()), 300);
    let before = observation.poll().await;
    assert_eq!(before.inclusion(&OLD, &["NODE_1"]), Some(Inclusion::Unseen));
    search.add(OLD);
    search.add(ABSENT);
    assert!(search.is_under_way(&before, &ABSENT));

    let after = observation.poll().await;
    let found = after.inclusion(&OLD, &["NODE_1"]);
    std::assert_matches!(found, Some(Inclusion::Finalised { block }) if block.height == 1);
    assert_eq!(search.gap(&after, &after.nodes["NODE_1"], &ABSENT), None);
}

#[tokio::test(start_paused = true)]
async fn blocks_that_cannot_be_read_leave_an_absence_unknown() {
    for (second, more, expected) in [
        (
            None,
            1,
            "(height 2) have not been read: NODE_1 does not serve them",
        ),
        (
            None,
            300,
            "(height 2) have not been read: NODE_1 does not serve them",
        ),
        (Some(Vec::new()), 20_100, "its limit after 20000 old blocks"),
    ] {
        let (observation, search) = observed(second, more);
        search.add(ABSENT);
        let view = observation.poll().await;
        let gap = search.gap(&view, &view.nodes["NODE_1"], &ABSENT).unwrap();
        assert!(gap.ends_with(expected), "{gap}");
        assert!(!search.is_under_way(&view, &ABSENT));
    }
}

/// The number of final transactions that the node lacks after one more cycle.
async fn missing(observation: &Observation) -> Option<usize> {
    let view = observation.poll().await;
    Some(view.missing_finals(&view.nodes["NODE_1"])?.len())
}

#[tokio::test(start_paused = true)]
async fn a_named_transaction_that_was_final_is_missing_until_its_node_has_it_again() {
    for (blocks_above, network, lost) in [(4, 0, 1), (4, 7, 1), (3, 0, 0), (3, 7, 0)] {
        let [node, backup, _] = three();
        let old = Transaction {
            id: OLD,
            inputs: Vec::new(),
            outputs: Vec::new(),
        };
        node.take(child_of(node.tip(), 1, vec![old]));
        node.grow(blocks_above, 1);
        backup.follow(&node);
        let mut config = ChainObserverConfig::default().with_young_chains_whole();
        TransactionSearch::add_to(&mut config).add(OLD);
        let observation = Observation::start(config, &[&node]);
        assert_eq!(missing(&observation).await, Some(0));

        node.follow(&MemoryNode::of_network("empty", network));
        assert_eq!(missing(&observation).await, Some(lost));

        node.follow(&backup);
        assert_eq!(missing(&observation).await, Some(0));

        node.grow(300, 1);
        assert_eq!(missing(&observation).await, Some(0), "its block is pruned");
    }
}
