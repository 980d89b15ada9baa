//! Generations of views: built while the old one is served, compared with it byte by byte, served, and served again.

use projection::{
    decisions::{Decision, DecisionError},
    node::{Node, Role},
    storage::{Part, ViewStore},
    types::ViewKey,
};

use crate::group::{Group, Load, MANIFEST, dump, dump_of, poll, stop, table, until};

async fn served(node: &Node, generation: u32) {
    until(node, |status| {
        let mut served = status
            .generations
            .iter()
            .filter(|one| one.role == Role::Served && one.table.view_type.as_str() == "account");
        served.any(|one| one.table.generation == generation)
    })
    .await;
    poll("the alias is flipped", async || {
        let served = node.store().snapshot().unwrap().served(&"account".into());
        (served.unwrap() == Some(table("account", generation))).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_under_load_equals_the_served_generation_and_replaces_it() {
    let Some(group) = Group::new().await else {
        return;
    };
    let load = Load::start(&group);
    let node = group.start("a", "cutover: command").await;
    let account = "account";
    until(&node, |status| status.has_reached(200)).await;
    let rebuild = Decision::Rebuild {
        projection: account.into(),
        from: 1,
    };
    node.decide(rebuild).await.unwrap();
    let serve = |generation| Decision::Serve {
        projection: account.into(),
        generation,
    };
    poll("the new generation is complete", async || {
        match node.decide(serve(2)).await {
            Ok(_) => Some(()),
            Err(DecisionError::NotComplete(..)) => None,
            Err(error) => panic!("{error}"),
        }
    })
    .await;
    served(&node, 2).await;
    let last = load.end().await;
    let everything = |status: &projection::node::NodeStatus| {
        status.generations.len() == 3 && status.generations.iter().all(|one| one.checkpoint == last)
    };
    until(&node, everything).await;
    let store = node.store();
    let [old, new] = [1, 2].map(|generation| dump_of(&store, &table(account, generation)));
    assert!(!old.is_empty());
    assert_eq!(old, new);
    assert_eq!(dump(&store), group.clean_replay(last).await);

    // Roll back, then retire the new generation.
    node.decide(serve(1)).await.unwrap();
    served(&node, 1).await;
    let retire = Decision::Retire {
        projection: account.into(),
        generation: 2,
    };
    node.decide(retire).await.unwrap();
    poll("its views are removed", async || {
        dump_of(&store, &table(account, 2)).is_empty().then_some(())
    })
    .await;
    drop(store);
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_program_is_served_when_its_views_are_complete_and_survives_a_restart_on_the_way() {
    let Some(group) = Group::new().await else {
        return;
    };
    let last = group.publish_all(1..=2_000).await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(last)).await;
    stop(node).await;
    let manifest = MANIFEST
        .replace("balance:", "total:")
        .replace("view: balance", "view: total");
    std::fs::write(group.path("manifest.yaml"), manifest).unwrap();
    for _ in 0..3 {
        stop(group.start("a", "keep_old: 0s").await).await;
    }
    let node = group.start("a", "keep_old: 0s").await;
    served(&node, 2).await;
    // A generation has caught up when at most 1,000 events wait for it.
    assert!(node.status().borrow().has_reached(last - 1_000));
    until(&node, |status| status.has_reached(last)).await;
    until(&node, |status| status.generations.len() == 2).await;
    let views = dump(&node.store());
    assert!(views["account :a-1"].contains("total"), "{views:?}");
    assert_eq!(views, group.clean_replay(last).await);
    stop(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_finds_a_wrong_view_under_load() {
    let Some(group) = Group::new().await else {
        return;
    };
    let last = group.publish_all(1..=300).await;
    let node = group.start("a", "").await;
    until(&node, |status| status.has_reached(last)).await;
    stop(node).await;
    {
        let store = ViewStore::open(&group.path("a"), 1 << 30).unwrap();
        let served = table("account", 1);
        let checkpoints = store.snapshot().unwrap().checkpoints(&served).unwrap();
        let mut part = Part::new(served, checkpoints);
        // No event comes for it any more.
        let key = ViewKey::new("".into(), "account".into(), "a-0-gone".into()).unwrap();
        part.put(&key, Some(b"{}".to_vec()));
        store.commit(&mut [part]).unwrap();
    }
    let node = group.start("a", "").await;
    let load = Load::start(&group);
    let verified = node.verify(&"account".into()).await.unwrap();
    load.end().await;
    assert_eq!(verified.differences, [":a-0-gone"]);
    assert_eq!((verified.different, verified.compared), (1, 102));
    until(&node, |status| status.generations.len() == 2).await;
    stop(node).await;
}
