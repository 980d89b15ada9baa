//! Files of `TRELLIS_LOGOS_NODE` in the schema of 9009a13.

use std::{
    collections::BTreeMap,
    env, fs,
    time::{Duration, UNIX_EPOCH},
};

use tests::trellis_command::Printed;
use trellis::{Application, NodePlan, NodePort, Transport, systems::logos::LogosApp};

use crate::{Programs, sample};

const FILE: &str = r#"
program = "bin/node"
arguments = ["{{config_dir}}/config.yaml", "{{ value.node-key }}"]
overrides = "config.yaml"
deployment = "chain.yaml"
environment = { RUST_LOG = "{{value.peers}}" }
templates = { "config.yaml" = "config.tpl", "chain.yaml" = "chain.tpl" }
artifacts = { "genesis.bin" = "genesis.bin" }
values = { peers = true, security_parameter = 20 }
nodes.2 = { node-key = "90bc", security_parameter = 7 }
"#;

fn load(file: &str, template: &str) -> Result<LogosApp, String> {
    let folder = tempfile::tempdir().unwrap();
    let path = |name| folder.path().join(name);
    fs::write(path("my node.toml"), file).unwrap();
    fs::write(path("config.tpl"), template).unwrap();
    fs::write(path("chain.tpl"), "of: {{name}}\nslot: 1\n").unwrap();
    fs::write(path("genesis.bin"), [0, 159]).unwrap();
    tests::logos::logos(Some(&path("my node.toml"))).map_err(|error| error.to_string())
}

fn plan(index: u16) -> NodePlan {
    let port = |name: &str, number: u16| {
        let port = NodePort::at(([127, 0, 0, 1], number + index).into(), "http");
        (name.parse().unwrap(), port)
    };
    NodePlan {
        name: format!("N{index}").parse().unwrap(),
        index: index.into(),
        network: "net".to_owned(),
        founding: false,
        ports: [port("http", 8000), port("p2p", 3000)].into(),
        config_dir: "/files".into(),
        data_dir: "/data".into(),
    }
}

fn file_of(app: &LogosApp, path: &str) -> Vec<u8> {
    let files = app.artifacts(&plan(2), &[plan(1).as_peer()]).unwrap();
    files
        .into_iter()
        .find(|it| it.path == path)
        .unwrap()
        .content
}

#[test]
fn each_placeholder_keeps_its_value() {
    let peers = r#"["/ip4/127.0.0.1/udp/3001/quic-v1"]"#;
    for (template, expected) in [
        (
            "{{name}} {{index}} {{network}} {{founding}}",
            "N2 2 net false",
        ),
        ("{{config_dir}} {{data_dir}}\n", "/files /data\n"),
        (
            "{{http.host}} {{http.port}} {{http.listen}}",
            "127.0.0.1 8002 127.0.0.1:8002",
        ),
        (
            "{{p2p.host}} {{p2p.port}} {{p2p.listen}}",
            "127.0.0.1 3002 127.0.0.1:3002",
        ),
        ("{{p2p.address}}", "/ip4/127.0.0.1/udp/3002/quic-v1"),
        ("{{p2p.listen_address}}", "/ip4/127.0.0.1/udp/3002/quic-v1"),
        ("{{peers}}", peers),
        ("{{ibd_peers}}", peers),
        ("{{genesis_time}}", "1970-01-01T00:01:01Z"),
        (
            "{{genesis_time_unix_s}} {{genesis_time_unix_ms}}",
            "61 61500",
        ),
        ("{{value.peers}} {{value.security_parameter}}", "true 7"),
        (
            "{% if %} {# a #} env(A) \"\\ }}",
            "{% if %} {# a #} env(A) \"\\ }}",
        ),
    ] {
        let app = load(FILE, template).unwrap();
        let app = app.with_genesis_time(UNIX_EPOCH + Duration::from_millis(61_500));
        assert_eq!(
            String::from_utf8(file_of(&app, "config.yaml")).unwrap(),
            expected
        );
    }
}

#[test]
fn each_key_keeps_its_meaning() {
    let overrides = BTreeMap::from([("slot".to_owned(), "5".to_owned())]);
    let app = load(FILE, "").unwrap().with_deployment_overrides(overrides);
    assert!(app.deployment("net").unwrap().contains("slot: 5"));
    let deployment = String::from_utf8(file_of(&app, "chain.yaml")).unwrap();
    assert!(
        deployment.contains("of: N2") && deployment.contains("slot: 5"),
        "{deployment}"
    );
    assert_eq!(file_of(&app, "genesis.bin"), [0, 159]);
    let command = app.command(&plan(2));
    let program = command.program.unwrap();
    assert!(program.is_absolute() && program.ends_with("bin/node"));
    assert_eq!(command.args, ["/files/config.yaml", "90bc"]);
    assert_eq!(command.env["RUST_LOG"], "true");
    assert_eq!(app.config_artifact(), Some("config.yaml"));
    assert_eq!(app.ports()[1].transport, Transport::Udp);
    let missing = app.artifacts(&plan(1), &[]).unwrap_err().to_string();
    assert!(
        missing.contains("N1 has no \"value.node-key\"; set it in [nodes.1]"),
        "{missing}"
    );
}

#[test]
fn errors_name_the_file_and_the_line() {
    for (file, template, expected) in [
        (
            FILE.to_owned(),
            "\n{{peerz}}",
            "config.tpl:2: unknown placeholder \"peerz\"",
        ),
        (
            FILE.to_owned(),
            "{{name",
            "config.tpl:1: a placeholder does not end",
        ),
        (
            FILE.replace("nodes.2", "nodes.two"),
            "",
            "two is not the number of a node",
        ),
        (
            FILE.replace("= \"chain.yaml", "= \"x"),
            "",
            "[templates] has no file \"x\"",
        ),
        (FILE.replace("chain.tpl", "absent"), "", "cannot read"),
    ] {
        let error = load(&file, template).err().unwrap();
        assert!(
            error.contains(expected) && error.contains("my node.toml"),
            "{error}"
        );
    }
}

/// Runs `steps` on today's shipped application `logos`, whose program is devchain.
fn run(steps: &str) -> Printed {
    let programs = Programs::new();
    let trellis = programs.command("trellis-command");
    let read = |name: &str| fs::read_to_string(sample("logos").join(name)).unwrap();
    // Today's devchain has fewer keys, and a fixed name for its genesis.
    let file = read("logos-node.toml")
        .replace("deployment = \"genesis", "deployment = \"deployment")
        .replace("\"genesis.yaml\" =", "\"deployment.yaml\" =");
    trellis.write("logos-node.toml", &format!("ready = \"online\"\n{file}"));
    let removed = [
        "key_index",
        "genesis_file",
        "p2p_advertise",
        "log",
        "seed",
        "slot_",
    ];
    for name in ["node.yaml", "genesis.yaml"] {
        let text = read(name);
        let lines = text.split_inclusive('\n');
        let kept = lines.filter(|line| !removed.iter().any(|key| line.starts_with(key)));
        trellis.write(name, &kept.collect::<String>());
    }
    trellis.write_scenario(&format!("Given the application is \"logos\"\n{steps}"));
    let path = env::var_os("PATH").unwrap_or_default();
    let path = [programs.0.path().to_owned()]
        .into_iter()
        .chain(env::split_paths(&path));
    let mut test = trellis.command(&["test", "--missing=fail"]);
    test.env("TRELLIS_LOGOS_NODE", trellis.path("logos-node.toml"));
    test.env("PATH", env::join_paths(path).unwrap());
    test.output().unwrap().into()
}

#[test]
fn nodes_of_a_translated_file_keep_one_chain() {
    let steps = "And the cluster uses cryptarchia security parameter 5\n\
         And I have deployment config override \"block_time_ms\" as \"200\"\n\
         And node \"NODE_2\" has user config override \"leads\" as \"false\"\n\
         And a cluster of 2 nodes\n\
         Then all nodes have at least 3 blocks and converged to within 2 blocks in 60 seconds";
    run(steps).assert(0, &["1 passed"]);
}

#[test]
fn a_node_that_must_be_online_is_not_ready_while_it_bootstraps() {
    let steps = "And the cluster uses prolonged bootstrap period of 600 seconds\n\
         And nodes must be ready within 10 seconds\n\
         And a cluster of 1 node";
    run(steps).assert(1, &["not online"]);
}
