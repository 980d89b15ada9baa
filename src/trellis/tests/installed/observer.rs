//! Steps about reorgs, on a stand-in that changes its chain as real nodes do.

use test_support::machine::has;

use super::{assert_steps, with_file};

const APP: &str = "binding = 'logos'
    program = 'python3'
    args = ['{{ app.dir }}/node.py', '{{ node.http.port }}', '{{ node.p2p.listen }}']
    ports = { http = 8080, p2p = '3000/udp' }
    ready = []";

/// Runs `steps` when the head of the node, at height 5, is recorded as `old`.
#[track_caller]
fn assert_on_node(steps: &str, code: i32, parts: &[&str]) {
    if !has(&["python3", "--version"], "apt-get install python3") {
        return;
    }
    let trellis = with_file(APP);
    trellis.write("apps/node.py", include_str!("observer/node.py"));
    let first = "Given a cluster of 1 node\nWhen I record the tip of NODE_1 as \"old\"";
    assert_steps(&trellis, &format!("{first}\n{steps}"), code, parts);
}

#[test]
fn a_reorg_is_followed_on_a_node_that_lists_only_ancestors() {
    let steps = "And I send POST /replace/3 to NODE_1
        Then a reorg of at least 3 blocks was seen in 10 seconds
        And NODE_1 has not the recorded block \"old\" on its chain";
    assert_on_node(steps, 0, &[]);
}

#[test]
fn a_failed_step_shows_why_blocks_could_not_be_fetched() {
    let steps = "And I send POST /break to NODE_1
        Then NODE_1 has not the recorded block \"old\" on its chain";
    let parts = ["cannot fetch its blocks", "the parent is missing"];
    assert_on_node(steps, 1, &parts);
}
