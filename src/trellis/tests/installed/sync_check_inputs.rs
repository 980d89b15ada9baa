//! `trellis sync-check` before its first request: its files of peers, and the table of its chain.

use std::net::TcpListener;

use super::trellis;

const PROGRAM: &str = "program = 'sh'\nargs = ['{{ node.http.listen }}']\nports.http = 8080";

#[test]
fn every_error_before_the_first_request_exits_with_2() {
    let node = TcpListener::bind("127.0.0.1:0").unwrap();
    node.set_nonblocking(true).unwrap();
    let url = format!("http://{}", node.local_addr().unwrap());
    let peer = |more: &str| format!("nodes: [{{name: PEER, url: '{url}/peer', {more}}}]");
    let trellis = trellis();
    for (text, reason) in [
        ("nodes: [".to_owned(), "peers.yaml"),
        ("nodes: []".to_owned(), "has no nodes"),
        (peer("colour: red"), "colour"),
        (
            peer("credential: {bearer: {token_env: A_TOKEN_THAT_IS_NOT_SET}}"),
            "A_TOKEN_THAT_IS_NOT_SET",
        ),
        (
            peer("credential: {bearer: {token_file: lost.token}}"),
            "lost.token",
        ),
    ] {
        trellis.write("peers.yaml", &text);
        for [local, public] in [[&*url, "static:peers.yaml"], ["static:peers.yaml", &url]] {
            let arguments = ["sync-check", "--local", local, "--public", public];
            trellis.call(&arguments).assert(2, &[reason]);
        }
    }
    let arguments = ["sync-check", "--local", "up:absent", "--public", &url];
    trellis.call(&arguments).assert(2, &["absent"]);
    assert!(node.accept().is_err(), "a request was sent");
}

#[test]
fn a_request_may_take_the_number_of_a_block_from_its_id() {
    let trellis = trellis();
    trellis.write_scenario("Given a cluster of 1 node");
    let check = |parameter: &str| {
        let block = format!("rpc block [{{{{ {parameter} }}}}] | {{parent, height}}");
        let table = format!("[chain]\nhead = 'rpc head'\nblock = '{block}'");
        let file = format!("{PROGRAM}\n{table}");
        trellis.write("apps/mine.toml", &file);
        trellis.call(&["test", "--dry-run"])
    };
    for number in [
        r#"id | split("-") | first"#,
        r#"id | split("-") | first | int"#,
        r#"id | split(":") | last"#,
        r#"(id | split("@"))[1]"#,
    ] {
        check(number).assert(0, &["checked 1 scenario"]);
    }
    check("id").assert(2, &["a list or an object"]);
}
