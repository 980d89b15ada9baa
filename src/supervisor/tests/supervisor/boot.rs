//! The boot id, which only a power loss changes.

use crate::{
    child::Action,
    rig::{Node, Rig, append},
    states::{WITH_LOSSES, record, restore},
};

fn id_of(mut node: Node) -> Vec<i64> {
    node.run(&Action::ReadBootId)
}

#[test]
fn each_power_loss_gives_a_new_id_that_looks_like_the_real_one() {
    let rig = Rig::new();
    let mut ids = vec![id_of(Node::spawn(Node::command(&rig.path(""))).unwrap())];
    for _ in 0..2 {
        assert_eq!(Some(&id_of(rig.start())), ids.last());
        let mut node = rig.start();
        node.run(&append("log", "x"));
        rig.cut_power(node).unwrap();

        let id = id_of(rig.start());

        assert!(!ids.contains(&id));
        assert_eq!((id[0], id.len()), (ids[0][0], ids[0].len()));
        ids.push(id);
    }
    let mut shell = rig.shell("cd /proc/sys/kernel/random; cat boot_id >&0");
    let text: Vec<i64> = shell.line().unwrap().bytes().map(i64::from).collect();
    assert_eq!(text, ids[2][1..37]);
}

#[test]
fn a_restored_state_has_the_id_of_its_crash() {
    let rig = Rig::new();
    let first = id_of(rig.start());
    let moments = record(&rig, WITH_LOSSES, &[append("log", "x")]).moments;
    for state in moments.iter().flat_map(|it| &it.states) {
        restore(&rig, state);
        assert_eq!(id_of(rig.start()) == first, state.loss.is_none());
    }
}
