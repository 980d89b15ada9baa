//! Generated certificates, and the user's own.

use std::{fs, process::Command};

use test_support::{
    machine::{has, has_etcd},
    trellis_command::TrellisCommand,
};

use super::{assert_steps, texts_below, trellis};

fn with_etcd() -> Option<TrellisCommand> {
    let trellis = trellis();
    trellis.ok(&["init", "etcd-tls"]);
    has_etcd().then_some(trellis)
}

/// Writes the authorities `ca` and `other`, and the certificate `node` that `ca` has signed.
fn make_certificates(trellis: &TrellisCommand) {
    let new = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
    let signed = "-CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1,DNS:node.test -addext basicConstraints=CA:false";
    for (name, more) in [("ca", ""), ("other", ""), ("node", signed)] {
        let line = format!("{new} -subj /CN={name} -keyout {name}.key -out {name}.pem {more}");
        let mut openssl = Command::new("openssl");
        let made = openssl
            .args(line.split_whitespace())
            .current_dir(trellis.path("apps"));
        assert!(made.output().unwrap().status.success(), "{line}");
    }
}

#[test]
fn only_a_client_with_the_certificate_gets_an_answer_and_no_key_is_kept() {
    let has_curl = has(&["curl", "--version"], "apt-get install curl");
    let Some(trellis) = with_etcd().filter(|_| has_curl) else {
        return;
    };
    let curl = "curl -sS --noproxy * --cacert {{ tls.ca }} {{ node.http.url }}/version";
    let steps = format!(
        "Given a cluster of 1 node
        When I run \"{curl} --cert {{{{ tls.cert }}}} --key {{{{ tls.key }}}}\" on NODE_1
        Then the answer contains \"etcdserver\"\nWhen I run \"{curl}\" on NODE_1"
    );
    trellis.write("my.feature", &format!("Feature: F\nScenario: S\n{steps}\n"));
    let temporary = trellis.path("tmp");
    fs::create_dir(&temporary).unwrap();
    let mut call = trellis.command(&["test", "my.feature"]);
    let printed: test_support::trellis_command::Printed =
        call.env("TMPDIR", &temporary).output().unwrap().into();
    printed.assert(1, &["✔ Then the answer contains", "ended with exit code"]);
    let kept = texts_below(&trellis.path("target/trellis"));
    assert!(kept.contains("BEGIN CERTIFICATE") && !kept.contains("PRIVATE KEY"));
    assert_eq!(texts_below(&temporary), "");
}

#[test]
fn the_certificates_of_the_user_are_used_and_verified() {
    let has_openssl = has(&["openssl", "version"], "apt-get install openssl");
    let Some(trellis) = with_etcd().filter(|_| has_openssl) else {
        return;
    };
    make_certificates(&trellis);
    let file = fs::read_to_string(trellis.path("apps/etcd-tls.toml")).unwrap();
    let named = "server_name = 'node.test'";
    for (ca, key, more, within, code, message) in [
        ("ca", "node", "", 30, 0, "1 passed"),
        ("ca", "node", named, 30, 0, "1 passed"),
        (
            "ca",
            "node",
            "server_name = 'other.test'",
            3,
            1,
            "not ready within",
        ),
        (
            "ca",
            "node",
            "server_name = 'a b'",
            1,
            2,
            "is not a host name",
        ),
        ("other", "node", "", 3, 1, "not ready within"),
        ("other", "node", named, 3, 1, "not ready within"),
        ("ca", "other", "", 1, 2, "unusable certificate or key"),
    ] {
        let tls = format!("[tls]\nca = '{ca}.pem'\ncert = 'node.pem'\nkey = '{key}.key'\n{more}");
        trellis.write("apps/etcd-tls.toml", &format!("{file}{tls}"));
        let steps =
            format!("Given nodes must be ready within {within} seconds\nAnd a cluster of 1 node");
        assert_steps(&trellis, &steps, code, &[message]);
    }
}

#[test]
fn each_head_of_a_sync_check_has_a_new_connection_that_stays_open_for_its_block() {
    let has_python = has(&["python3", "--version"], "apt-get install python3");
    if !has_python || !has(&["openssl", "version"], "apt-get install openssl") {
        return;
    }
    let trellis = super::with_file(
        r#"program = "python3"
        args = ["{{ app.dir }}/chain.py", "{{ node.http.port }}", "{{ node.tls.cert }}", "{{ node.tls.key }}"]
        ports.http = "443/https"
        tls = { ca = "ca.pem", cert = "node.pem", key = "node.key" }
        [chain]
        steady = false
        head = "GET /head | .id"
        block = "GET /blocks/{{ id }} | {parent, height}""#,
    );
    trellis.write("apps/chain.py", include_str!("tls/chain.py"));
    make_certificates(&trellis);
    let _up = trellis.up(&["mine", "--nodes", "2"]);
    let [local, peer] = ["NODE_1", "NODE_2"].map(|name| trellis.node("mine", name));
    let [local, peer] = [&local, &peer].map(|it| it["endpoints"]["http"].as_str().unwrap());
    let check = [
        "sync-check",
        "--app",
        "mine",
        "--within",
        "30s",
        "--local",
        local,
        "--public",
        peer,
    ];
    trellis
        .call(&check)
        .assert(0, &["all nodes follow the chain"]);
    let log = trellis.ok(&["logs", "NODE_2"]);
    assert!(log.matches("new open").count() >= 8, "{log}");
}
