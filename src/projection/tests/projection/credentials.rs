//! A NATS server that needs credentials: the node sends those of `nats_url`, and shows none.

use std::path::Path;

use serde_json::json;

use crate::{
    nats::{self, Nats},
    node::Node,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");
/// Arguments of servers, with the credentials that they accept and others.
const SERVERS: [(&[&str], &str, &str); 2] = [
    (
        &["--user", "reader", "--pass", "p@ss"],
        "reader:p%40ss",
        "reader:wrong",
    ),
    (&["--auth", "t/ken"], "t%2Fken", "wrong"),
];

#[test]
fn credentials_in_the_address_are_sent_to_the_server_and_not_shown() {
    let mut servers = nats::servers().into_iter();
    let Some(server) = servers.find(|server| server.is_file()) else {
        return nats::skip_without_process();
    };
    let program = Path::new(PROGRAM);
    for (arguments, right, wrong) in SERVERS {
        let nats = Nats::start_with(&server, arguments);
        for (credentials, wanted) in [
            (right, "the stream NONE does not exist"),
            (wrong, "refuses the connection"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let settings = json!({
                "nats_url": nats.url().replace("://", &format!("://{credentials}@")),
                "stream": "NONE",
                "storage_path": folder.path().join("views"),
                "manifest": concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/manifest.yaml"),
            });
            let node = Node::start(program, folder.path(), settings);
            let status = node.until(program, &["status"], wanted);
            assert!(
                !status.contains("wrong") && !status.contains(right),
                "{status}"
            );
        }
    }
}
