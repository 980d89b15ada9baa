//! Valid and invalid listings.

use std::fs;

use tempfile::TempDir;
use trellis_bootstrap::{AttachError, AttachProvider as _, Discovery, in_one_line};
use trellis_domain::Credential;
use trellis_static::StaticProvider;

const SECRET: &str = "correct-horse";

/// Discovers the cluster that `text` lists, with the file `password` next to it.
async fn discover(text: &str) -> Result<Discovery, String> {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("shop.yaml");
    fs::write(&file, text).unwrap();
    fs::write(folder.path().join("password"), format!("{SECRET}\n")).unwrap();
    fs::write(folder.path().join("blank"), "\n").unwrap();
    let found = StaticProvider.discover(file.to_str().unwrap()).await;
    found.map_err(|error| {
        let text = in_one_line(&error);
        assert!(!format!("{text} {error:?}").contains(SECRET), "{text}");
        text.replace(&format!("{}/", folder.path().display()), "")
    })
}

#[tokio::test]
async fn nodes_are_found_with_their_endpoints_and_credentials() {
    // Cargo sets the variable.
    let found = discover(
        "nodes:\n\
         - { name: A, url: 'http://localhost:1' }\n\
         - name: B\n  \
           endpoints: { http: 'http://10.0.0.2:2', metrics: 'http://10.0.0.2:3' }\n  \
           credential: { basic: { user: carol, password_file: password } }\n\
         credential: { bearer: { token_env: CARGO_PKG_NAME } }\n\
         expected: [C, A]\n",
    )
    .await
    .unwrap();
    assert!(!format!("{found:?}").contains(SECRET));
    let [a, b] = &found.nodes[..] else {
        panic!("{found:?}")
    };
    assert_eq!((a.name.as_str(), b.name.as_str()), ("A", "B"));
    let endpoint = a.endpoints.first().unwrap();
    assert_eq!(endpoint.to_string(), "http=http://localhost:1");
    assert_eq!(b.endpoints.len(), 2);
    let token = Credential::Bearer(env!("CARGO_PKG_NAME").parse().unwrap());
    assert_eq!(a.credential, Some(token));
    let password = Credential::Basic {
        user: "carol".to_owned(),
        password: SECRET.parse().unwrap(),
    };
    assert_eq!(b.credential, Some(password));
    let missing: Vec<String> = found.missing.iter().map(ToString::to_string).collect();
    assert_eq!(
        missing,
        ["C (it is expected, and its address is not listed)"]
    );
    assert!(found.operations.is_none());
}

#[tokio::test]
async fn an_error_has_a_location_and_no_values() {
    for (text, expected) in [
        (
            "nodes:\n- { nam: A }",
            "shop.yaml:2:5: unknown key nam; did you mean name?",
        ),
        (
            "hosts: []",
            "unknown key hosts; known: nodes, expected, credential, version",
        ),
        ("expected: []", "missing key `nodes`"),
        (
            "nodes:\n- { name: A }",
            "shop.yaml: A: it has neither url nor endpoints",
        ),
        ("nodes:\n- { name: 'a b', url: 'http://n:1' }", "node name"),
        (
            "nodes:\n- { name: A, url: 'n:1' }",
            "shop.yaml: A: \"n:1\" names no host",
        ),
        (
            "nodes:\n- { name: A, url: 'http://me:correct-horse@n:1' }",
            "credentials come from the environment or a file",
        ),
        (
            "nodes:\n- { name: A, url: 'http://n:1' }\n- { name: A, url: 'http://n:2' }",
            "shop.yaml: A: the name is used twice",
        ),
        ("nodes: correct-horse", "shop.yaml:1:8: "),
        ("nodes: [}", "shop.yaml:1:"),
    ] {
        let error = discover(text).await.unwrap_err();
        assert!(error.contains(expected), "{text}\n{error}\n{expected}");
    }
}

#[tokio::test]
async fn a_secret_comes_from_a_variable_or_a_file_only() {
    for (credential, expected) in [
        (
            "bearer: { token: correct-horse }",
            "unknown key token; did you mean token_env?",
        ),
        (
            "basic: { user: u, password: correct-horse }",
            "unknown key password; did you mean password_env?",
        ),
        ("bearer: {}", "A: set token_env"),
        (
            "bearer: { token_env: A, token_file: password }",
            "A: set token_env",
        ),
        (
            "bearer: { token_env: NO_SUCH_VARIABLE }",
            "the variable NO_SUCH_VARIABLE with the token is not set",
        ),
        (
            "bearer: { token_file: none }",
            "cannot read the token in none: No such file",
        ),
        ("bearer: { token_file: blank }", "blank: the file is empty"),
        ("basic: { password_env: TOKEN }", "missing key `user`"),
    ] {
        let text =
            format!("nodes: [{{ name: A, url: 'http://n:1', credential: {{ {credential} }} }}]");
        let error = discover(&text).await.unwrap_err();
        assert!(error.contains(expected), "{text}\n{error}\n{expected}");
    }
    discover("nodes: []\ncredential: correct-horse")
        .await
        .unwrap_err();
}

#[tokio::test]
async fn a_cluster_without_a_file_is_unknown() {
    let error = StaticProvider.discover("/nowhere/shop.yaml").await;
    let error = error.unwrap_err();
    std::assert_matches!(error, AttachError::UnknownCluster { .. }, "{error}");
    assert!(error.to_string().contains("/nowhere/shop.yaml"), "{error}");
}
