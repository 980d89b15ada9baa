//! Final blocks that nodes keep, lose and replace.

use parking_lot::Mutex;

use super::*;

/// The node and the height of each replaced final block.
fn replaced(view: &ChainView) -> Vec<(&str, u64)> {
    let all = view.replaced_finals().iter();
    all.map(|it| (&*it.node, it.block.height)).collect()
}

/// A node with `common` blocks of the main chain, and `own` others.
fn branch(common: usize, own: usize) -> Arc<MemoryNode> {
    let node = MemoryNode::new("other");
    node.grow(common, 1);
    node.grow(own, 2);
    node
}

#[tokio::test(start_paused = true)]
async fn a_branch_that_leaves_the_chain_below_the_final_block_replaces_it() {
    // The final block is at height 6.
    for (common, own, is_replaced) in [
        (6, 9, false),
        (3, 0, false),
        (5, 5, true),
        (5, 30, true),
        (2, 1, true),
    ] {
        let node = MemoryNode::new("NODE_1");
        let last_final = node.grow(6, 1);
        node.grow(4, 1);
        let observation = Observation::start(from_genesis(), &[&node]);
        observation.poll().await;
        node.follow(&branch(common, own));
        observation.poll().await;

        let view = observation.poll().await;

        assert_eq!(
            replaced(&view),
            Vec::from_iter(is_replaced.then_some(("NODE_1", 6)))
        );
        for found in view.replaced_finals() {
            assert_eq!((found.block.id, found.head.id), (last_final, node.tip()));
            assert_eq!(found.replacement, (own > 1).then(|| branch(5, 1).tip()));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_lower_head_keeps_the_promise_until_another_block_comes() {
    let node = MemoryNode::new("NODE_1");
    node.grow(10, 1);
    let observation = Observation::start(from_genesis(), &[&node]);
    observation.poll().await;
    node.follow(&branch(5, 0));
    assert_eq!(replaced(&observation.poll().await), []);
    node.grow(1, 2);
    assert_eq!(replaced(&observation.poll().await), [("NODE_1", 6)]);
}

#[tokio::test(start_paused = true)]
async fn a_reorg_below_the_graph_replaces_the_final_block() {
    for own in [0, 1, 900, 902, 1_000] {
        let node = MemoryNode::new("NODE_1");
        node.grow(1_000, 1);
        let observation = Observation::start(from_genesis(), &[&node]);
        assert!(observation.poll().await.graph.lowest().unwrap().height > 700);
        node.follow(&branch(95, own));
        let expected = Vec::from_iter((own > 0).then_some(("NODE_1", 996)));
        assert_eq!(replaced(&observation.poll().await), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_pruned_final_block_is_kept_by_catching_up_and_replaced_by_leaving_its_branch() {
    let [main, behind, _] = three();
    let aside = MemoryNode::new("NODE_3");
    behind.grow(10, 1);
    aside.grow(10, 2);
    let observation = Observation::start(from_genesis(), &[&main, &behind, &aside]);
    observation.poll().await;
    main.grow(1_000, 1);
    for node in [&behind, &aside] {
        node.set_fault(Fault::Refuses);
    }
    assert!(observation.poll().await.graph.lowest().unwrap().height > 700);
    for node in [&behind, &aside] {
        node.follow(&main);
        node.set_fault(Fault::None);
    }
    assert_eq!(replaced(&observation.poll().await), [("NODE_3", 6)]);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_comes_back_wiped_or_restored_has_replaced_nothing() {
    for (is_restored, starts, other, expected) in [
        (false, None, branch(0, 1), 0),
        (false, Some(1), branch(0, 1), 1),
        (true, None, branch(0, 20), 0),
        (false, None, branch(0, 20), 1),
    ] {
        let node = MemoryNode::new("NODE_1");
        node.grow(10, 1);
        let restored = Arc::new(Mutex::new(None));
        let last_restore = Arc::clone(&restored);
        let config = from_genesis().with_restores(move |_| (starts, *last_restore.lock()));
        let observation = Observation::start(config, &[&node]);
        observation.poll().await;
        node.set_fault(Fault::Refuses);
        observation.poll().await;
        *restored.lock() = is_restored.then_some(Duration::ZERO);
        node.follow(&other);
        node.set_fault(Fault::None);
        observation.poll().await;
        node.grow(20, 2);
        assert_eq!(replaced(&observation.poll().await).len(), expected);
    }
}
