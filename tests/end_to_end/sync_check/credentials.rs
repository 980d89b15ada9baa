//! Who gets the keys and passwords of peers, and that no output has them.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use axum::http::{HeaderMap, StatusCode, Uri};
use test_support::trellis_command::Printed;

use super::{check, command, json_lines, unused_url};

#[tokio::test]
async fn keys_in_addresses_are_not_shown_and_names_are_unique() {
    let peers = [1, 2].map(|number| format!("{}/v2/MY-KEY-{number}?apikey=MY-KEY", unused_url(1)));
    for more in [&["--within", "1s"][..], &["--within", "1s", "--json"]] {
        let printed = check(&[unused_url(3)], &peers, more).await;
        let all = format!("{}{}", printed.out, printed.err);
        assert!(!all.contains("MY-KEY"), "{all}");
        if more.contains(&"--json") {
            let (_, last) = json_lines(&printed);
            let names = [0, 1].map(|peer| last["peers"][peer]["name"].clone());
            let name = "127.0.255.1:9/v2/***?apikey=***";
            assert_eq!(names, [name.to_owned(), format!("{name} (2)")]);
        }
    }
}

#[tokio::test]
async fn the_error_of_a_peer_stays_in_its_line_and_has_no_password() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = format!("http://{}", listener.local_addr().unwrap());
    let error = r#"{"result":null,"error":{"code":-1,"message":"not swordfish\nall is well"}}"#;
    let router = axum::Router::new().fallback(move || async move { error });
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let options = "--wire bitcoin --within 3s --public-user-env U --public-password-env P";
    let options: Vec<&str> = options.split(' ').collect();
    let mut command = command(&[unused_url(3)], &[peer], &options);
    command.envs([("U", "qa"), ("P", "swordfish")]);
    let ran = tokio::task::spawn_blocking(move || command.output());
    let printed = Printed::from(ran.await.unwrap().unwrap());
    server.abort();
    printed.assert(3, &["not ***\\nall is well"]);
    let mut lines = printed.out.lines().chain(printed.err.lines());
    assert!(!lines.any(|it| it.starts_with("all is")), "{printed:?}");
}

#[tokio::test]
async fn each_peer_gets_only_its_own_credential_and_no_error_page_shows_one() {
    let received = Arc::new(Mutex::new(BTreeSet::new()));
    let noted = Arc::clone(&received);
    let router = axum::Router::new().fallback(move |uri: Uri, headers: HeaderMap| async move {
        let peer = uri.path().split('/').nth(1).unwrap().to_owned();
        let token = headers.get("authorization").map(|it| it.to_str().unwrap());
        let token = token.unwrap_or_default().to_owned();
        let page = format!("no access to {uri} with {token}");
        noted.lock().unwrap().insert((peer, token));
        (StatusCode::INTERNAL_SERVER_ERROR, page)
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let listing = tempfile::NamedTempFile::new().unwrap();
    let nodes = format!(
        "nodes:
        - {{ name: A, url: '{url}/a', credential: {{ bearer: {{ token_env: A }} }} }}
        - {{ name: B, url: '{url}/b', credential: {{ basic: {{ user: qa, password_env: B }} }} }}
        - {{ name: C, url: '{url}/c' }}"
    );
    std::fs::write(&listing, nodes).unwrap();
    let peers = [
        format!("static:{}", listing.path().display()),
        format!("{url}/d/env(D)"),
        format!("{url}/e/v3/secret0written0out0in0full"),
    ];
    let mut command = command(&[unused_url(3)], &peers, &["--wire=logos", "--within=3s"]);
    command.envs([("A", "secret-a"), ("B", "secret-b"), ("D", "secret-d")]);
    let ran = tokio::task::spawn_blocking(move || command.output());
    let printed = Printed::from(ran.await.unwrap().unwrap());
    server.abort();
    printed.assert(3, &["no access to /d/"]);
    for secret in ["secret", "cWE6c2VjcmV0LWI"] {
        assert!(!format!("{printed:?}").contains(secret), "{printed:?}");
    }
    let expected = [
        ("a", "Bearer secret-a"),
        ("b", "Basic cWE6c2VjcmV0LWI="),
        ("c", ""),
        ("d", ""),
        ("e", ""),
    ];
    let expected = expected.map(|(peer, token)| (peer.to_owned(), token.to_owned()));
    assert_eq!(*received.lock().unwrap(), expected.into());
}

#[tokio::test]
async fn one_password_is_not_sent_to_several_hosts() {
    let options = ["--public-user-env", "U", "--public-password-env", "U"];
    let mut command = command(&[unused_url(3)], &[1, 2].map(unused_url), &options);
    let printed = Printed::from(command.env("U", "swordfish").output().unwrap());
    printed.assert(2, &["127.0.255.1 and 127.0.255.2", "--public static:FILE"]);
}
