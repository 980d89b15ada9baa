//! What the file of a chain can leave out, and what it can add: slots and epochs, a probe with a body, and outputs in JSON.

use serde_json::json;

use super::{Chain, assert_steps, check, external, serve, trellis, with_file};

const TABLE: &str = "[chain]
    steady = false
    head = 'GET /headers/head | .root'
    block = 'GET /headers/{{ id }} | {parent, slot}'";

#[test]
fn a_chain_table_alone_suffices_for_a_sync_check_but_starts_no_node() {
    let trellis = with_file(TABLE);
    let node = || Chain::up_to(5).with_slots();
    check(&trellis, "--app mine --every-ms 50", &node(), &[node()]).assert(0, &["confirmed by 1"]);
    assert_steps(
        &trellis,
        "Given a cluster of 1 node",
        2,
        &["neither `program` nor `image`"],
    );
}

#[test]
fn steps_read_the_slot_and_the_epoch_of_a_table() {
    let node = serve(|path, _| match path {
        "/time" => json!({"slot": "70"}),
        _ => Chain::up_to(5).header(path),
    });
    let steps = format!(
        "{}
        Then NODE_1 reaches slot 70 in 30 seconds
        And no node has reached slot 71
        And all nodes reach epoch 2 in 30 seconds
        And no node has reached epoch 3",
        external("mine", &node)
    );
    let with_slot = format!("{TABLE}\nslot = 'GET /time | .slot'");
    assert_steps(&with_file(&with_slot), &steps, 2, &["has no `epoch`"]);
    let with_both = format!("{with_slot}\nepoch = 'GET /time | .slot | tonumber / 32 | floor'");
    assert_steps(&with_file(&with_both), &steps, 0, &["1 passed"]);
}

#[test]
fn a_probe_sends_its_body() {
    let node = serve(|path, body| match path {
        "/echo" => body.clone(),
        _ => Chain::up_to(5).header(path),
    });
    for (request, code, part) in [
        ("POST /echo | .state has /up = true", 0, "1 passed"),
        ("tcp http", 2, "only a request or a command"),
    ] {
        let body = json!({"state": {"up": true}});
        let file = format!("ready = [{{ request = '{request}', body = '{body}' }}]\n{TABLE}");
        assert_steps(&with_file(&file), &external("mine", &node), code, &[part]);
    }
}

#[test]
fn templates_read_the_fields_of_an_output_in_json() {
    let file = r#"program = 'sh'
        init = [{ name = 'key', command = 'run cat {{ node.files }}/key.json' }]
        files."key.json" = '{"public": {"id": "k{{ node.index }}"}, "stake": 100000000000000000001}'
        args = ['-c', 'echo {% for it in nodes %}{{ it.init.key.public.id ~ ":" ~ it.init.key.stake }},{% endfor %}; exec sleep 600']
        ready = ['log k1:100000000000000000001,k2:']"#;
    assert_steps(
        &with_file(file),
        "Given a cluster of 2 nodes",
        0,
        &["1 passed"],
    );
}

#[test]
fn the_check_refuses_a_fault_on_an_unknown_port() {
    let steps = "Given the application is \"devchain\"
        And a cluster of 2 nodes
        When I isolate NODE_1 on port p2q";
    assert_steps(
        &trellis(),
        steps,
        2,
        &["has no port with the name p2q", "p2p"],
    );
}
