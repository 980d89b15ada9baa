//! Earlier answers of a node prove nothing once it is silent, or its blocks are missing.

use super::*;
use crate::{model::Block, view::WalletUnknown};

#[tokio::test(start_paused = true)]
async fn a_silent_node_has_no_current_head_lib_or_mempool() {
    let [one, ..] = three();
    let id = TxId::from_bytes([7; 32]);
    one.grow(10, 1);
    one.set_mempool(vec![id]);
    let observation = Observation::start(from_genesis(), &[&one]);
    let known = |view: ChainView| {
        let node = view.node("NODE_1").unwrap();
        let (head, last) = (node.current_head(), node.current_final());
        [head.is_some(), last.is_some(), node.has_pending(&id)]
    };
    assert_eq!(known(observation.poll().await), [true; 3]);
    one.set_fault(Fault::Hangs);
    assert_eq!(known(observation.poll().await), [false; 3]);
}

#[tokio::test(start_paused = true)]
async fn an_old_head_or_lib_does_not_replace_one_that_cannot_be_fetched() {
    let [one, two, _] = three();
    one.grow(10, 1);
    two.follow(&one);
    let observation = Observation::start(from_genesis(), &[&one, &two]);
    assert!(observation.poll().await.shared_final().is_some());
    two.grow(10, 2);
    two.set_fault(Fault::HangsOnBlocks);

    let view = observation.poll().await;

    assert_eq!(view.running().count(), 2);
    assert_eq!(view.shared_final(), None);
    let id = TxId::from_bytes([7; 32]);
    assert_eq!(view.inclusion(&id, &["NODE_2"]), None);
}

#[tokio::test(start_paused = true)]
async fn a_wallet_is_unknown_while_a_silent_node_decides_the_majority() {
    let [ahead, behind, silent] = three();
    ahead.grow(2, 1);
    behind.follow(&ahead);
    ahead.grow(3, 1);
    silent.follow(&ahead);
    silent.set_fault(Fault::Refuses);
    let observation = Observation::start(from_genesis(), &[&ahead, &behind, &silent]);
    let read_at = |view: ChainView| {
        let nodes = ["NODE_1", "NODE_2", "NODE_3"];
        let wallet = view.wallet(&"owner".into(), &nodes, &Submitted::default());
        wallet.map(|wallet| wallet.at.height)
    };
    let unknown = Err(WalletUnknown::NoBlock);
    assert_eq!(read_at(observation.poll().await), unknown);
    behind.follow(&ahead);
    assert_eq!(read_at(observation.poll().await), Ok(5));
}

#[tokio::test(start_paused = true)]
async fn a_block_without_its_transactions_may_contain_any() {
    let [one, ..] = three();
    one.grow(2, 1);
    let observation = Observation::start(from_genesis(), &[&one]);
    let is_known = |view: ChainView| view.has_all_transactions(view.node("NODE_1").unwrap());
    assert!(is_known(observation.poll().await));
    one.take(Block {
        transactions: None,
        ..child_of(one.tip(), 1, Vec::new())
    });
    one.grow(1, 1);
    assert!(!is_known(observation.poll().await));
}
