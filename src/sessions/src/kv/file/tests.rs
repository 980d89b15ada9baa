//! Which leader the answers of nodes prove.

use trellis_apps::AppFile;

use super::*;

const QUORUM: &str = "replica = { id = '/id', leader = '/leader', voters = '/voters' }";

fn port(more: &str) -> FileKv {
    let text = format!(
        "image = 'i'\nports.http = 80\nwatch.s = 'GET /'\nroles.leader = '/leads = true'\n{more}"
    );
    FileKv::of(&FileApp::new(
        AppFile::parse("a.toml".as_ref(), &text).unwrap(),
    ))
    .unwrap()
}

/// Nodes of three voters, each as its id, the id of its leader, and its term.
fn states(nodes: &[(u8, u8, u64)]) -> States {
    let node = |((id, leader, term), number): (&(u8, u8, u64), u8)| {
        let mut state = ReplicaState::default();
        (state.id, state.leader) = (id.to_string(), Some(leader.to_string()));
        (state.leads, state.term) = (id == leader, Some(*term));
        state.voters = Some(["1", "2", "3"].map(str::to_owned).into());
        (format!("N{number}").parse().unwrap(), Ok(state))
    };
    nodes.iter().zip(1..).map(node).collect()
}

#[test]
fn with_voters_a_leader_needs_a_majority_in_its_term() {
    for (nodes, is_agreed) in [
        (&[(1, 1, 2), (2, 1, 2)][..], true),
        (&[(1, 1, 2), (2, 1, 2), (3, 3, 1)], true),
        (&[(1, 1, 2)], false),
        (&[(1, 1, 2), (2, 1, 1)], false),
        (&[(1, 1, 2), (9, 1, 2)], false),
        (&[(1, 1, 2), (1, 1, 2)], false),
        (&[(2, 1, 2), (3, 1, 2)], false),
    ] {
        let view = port(QUORUM).view_of(states(nodes));
        assert_eq!(
            view.leader,
            is_agreed.then(|| "N1".parse().unwrap()),
            "{nodes:?}"
        );
    }
}

#[test]
fn a_voter_that_never_answered_is_counted() {
    let view = port(QUORUM).view_of(states(&[(1, 1, 2)]));
    assert_eq!(view.members.values().next().unwrap().voters.len(), 3);
}

#[test]
fn a_role_alone_needs_exactly_one_leader_and_all_answers() {
    let mut one = states(&[(1, 1, 0), (2, 1, 0)]);
    assert!(port("").view_of(one.clone()).all_follow_the_leader());
    one.insert("N3".parse().unwrap(), Err("no answer".to_owned()));
    assert_eq!(port("").view_of(one).leader, None);
    assert_eq!(
        port("").view_of(states(&[(1, 1, 0), (2, 2, 0)])).leader,
        None
    );
}

#[test]
fn a_missing_value_counts_only_after_a_node_has_reported_it() {
    let port = port("");
    let answers = |is_reported| {
        let mut states = states(&[(1, 0, 0)]);
        for state in states.values_mut().flatten() {
            state.optional.insert("/leads".to_owned(), is_reported);
        }
        port.view_of(states).members.values().all(|it| it.answers)
    };
    assert_eq!([false, true, false].map(answers), [false, true, true]);
}
