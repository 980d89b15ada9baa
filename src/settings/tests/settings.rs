//! Valid and invalid `trellis.toml` files.

use std::{fs, num::NonZeroUsize, path::Path, time::Duration};

use tempfile::TempDir;
use trellis_domain::{Credential, NodeName};
use trellis_settings::{ColorChoice, LookupError, RunSettings, Settings, TomlError};

/// A secret that no error may show.
const SECRET: &str = "correct horse";

fn load_in_folder(text: &str) -> (Result<Settings, TomlError>, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("trellis.toml"), text).unwrap();
    (Settings::load(None, folder.path()), folder)
}

#[track_caller]
fn load(text: &str) -> Settings {
    load_in_folder(text).0.unwrap()
}

/// The error for `text`, without the folder of the file.
#[track_caller]
fn error(text: &str) -> String {
    let (loaded, folder) = load_in_folder(text);
    let error = loaded.unwrap_err();
    let all = format!("{error} {error:?} {}", error.render(true));
    assert!(!all.contains(SECRET), "{all}");
    let folder = format!("{}/", folder.path().display());
    error.render(false).replace(&folder, "")
}

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

#[test]
fn every_key_of_a_run_is_read_and_paths_are_relative_to_the_file() {
    let text = r#"
        [run]
        concurrency = 3
        nodes = 1_0
        fail_fast = true
        retry = 0
        retry_after = "3s"
        app = "shop"
        on = "local"
        ports = "20000-20999"
        kube_context = "staging"
        kube_pod = "pod.yaml"
        apps = "systems"
        out = "runs"
        state = "/var/state"
        keep = true
        color = "never"
        log = "debug"
        docker_memory = "64MiB"
        scrape_targets = "targets"
    "#;
    let (settings, folder) = load_in_folder(text);
    let expected = RunSettings {
        concurrency: NonZeroUsize::new(3),
        nodes: NonZeroUsize::new(10),
        fail_fast: Some(true),
        retry: Some(0),
        retry_after: Some(Duration::from_secs(3)),
        app: Some("shop".to_owned()),
        on: Some("local".to_owned()),
        ports: Some(20000..=20999),
        kube_context: Some("staging".to_owned()),
        kube_pod: Some(folder.path().join("pod.yaml")),
        apps: Some(folder.path().join("systems")),
        out: Some(folder.path().join("runs")),
        state: Some("/var/state".into()),
        keep: Some(true),
        color: Some(ColorChoice::Never),
        log: Some("debug".to_owned()),
        docker_memory: Some(bytesize::ByteSize::mib(64)),
        scrape_targets: Some(folder.path().join("targets")),
        ..RunSettings::default()
    };
    assert_eq!(settings.unwrap().run, expected);
}

#[test]
fn clusters_and_nodes_are_found_by_name() {
    let text = r#"
        [clusters.staging]
        provider = "static"
        cluster = "staging.yaml"

        [clusters.mine]
        provider = "up"
        cluster = "mine"

        [nodes.PUBLIC_1]
        url = "http://10.0.0.2:8080"

        [nodes.PUBLIC_2]
        endpoints = { http = "http://10.0.0.3:8080", p2p = "tcp://10.0.0.3:9000" }
    "#;
    let (settings, folder) = load_in_folder(text);
    let settings = settings.unwrap();
    let file = folder.path().join("staging.yaml").display().to_string();
    assert_eq!(settings.cluster("staging").unwrap().cluster, file);
    assert_eq!(settings.cluster("mine").unwrap().cluster, "mine");
    let node = settings.external(&name("PUBLIC_1")).unwrap();
    let endpoint = node.endpoints.first().unwrap();
    assert_eq!(endpoint.to_string(), "http=http://10.0.0.2:8080");
    assert!(node.listed_in.ends_with("trellis.toml"));
    let several = settings.external(&name("PUBLIC_2")).unwrap();
    assert_eq!(several.endpoints.len(), 2);

    assert_eq!(
        settings.cluster("stagin").unwrap_err().to_string(),
        "trellis.toml has no cluster \"stagin\"; did you mean staging?"
    );
    assert_eq!(
        settings.external(&name("X")).unwrap_err().to_string(),
        "trellis.toml has no node \"X\"; known: PUBLIC_1, PUBLIC_2"
    );
}

#[test]
fn a_credential_is_read_from_a_variable_or_a_file_when_it_is_used() {
    // Cargo sets this variable.
    let text = r#"
        [nodes.A]
        url = "http://10.0.0.2:80"
        credential = { basic = { user = "carol", password_env = "CARGO_PKG_NAME" } }

        [nodes.B]
        url = "http://10.0.0.3:80"
        credential = { bearer = { token_file = "b.token" } }

        [nodes.C]
        url = "http://10.0.0.4:80"
        credential.bearer.token_env = "NO_SUCH_VARIABLE"

        [nodes.D]
        url = "http://10.0.0.4:80"
        credential.bearer = {}
    "#;
    let (settings, folder) = load_in_folder(text);
    let settings = settings.unwrap();
    let credential = |node| {
        let external = settings.external(&name(node))?;
        Ok::<_, LookupError>(external.credential.unwrap())
    };
    let cause = |node| match credential(node).unwrap_err() {
        LookupError::Credential { source, .. } => source.to_string(),
        other @ LookupError::Unknown { .. } => panic!("{other}"),
    };
    assert_eq!(
        credential("A").unwrap(),
        Credential::Basic {
            user: "carol".to_owned(),
            password: env!("CARGO_PKG_NAME").parse().unwrap(),
        }
    );
    assert!(cause("B").ends_with("b.token"));
    fs::write(folder.path().join("b.token"), "abc\n").unwrap();
    let token = Credential::Bearer("abc".parse().unwrap());
    assert_eq!(credential("B").unwrap(), token);
    assert_eq!(
        cause("C"),
        "the variable NO_SUCH_VARIABLE with the token is not set"
    );
    assert!(cause("D").starts_with("set token_env"));
}

#[test]
fn an_error_is_shown_with_its_line_and_the_nearest_key() {
    for (text, expected) in [
        (
            "[run]\nretry = 1\nconcurency = 2\n",
            [
                "unknown key run.concurency",
                "trellis.toml:3:1",
                "did you mean concurrency?",
            ],
        ),
        (
            "[run]\ncolor = \"allways\"\n",
            [
                "run.color: expected one of",
                "trellis.toml:2:9",
                "color = \"*",
            ],
        ),
        (
            "[nodes.A]\nurl = \"10.0.0.2\"\n",
            ["nodes.A: ", "is not a URL", "trellis.toml:1:1"],
        ),
        (
            "[clusters.b]\ncluster = \"b.yaml\"\n",
            ["clusters.b: ", "missing key `provider`", "trellis.toml:1:1"],
        ),
    ] {
        let error = error(text);
        for part in expected {
            assert!(error.contains(part), "{part:?} is not in\n{error}");
        }
    }
}

#[test]
fn a_secret_in_the_file_is_refused_and_not_shown() {
    for wrong in [
        format!("url = \"http://carol:{SECRET}@10.0.0.2:80\""),
        format!("credential = {{ basic = {{ user = \"carol\", password = \"{SECRET}\" }} }}"),
        format!("credential = {{ bearer = \"{SECRET}\" }}"),
        format!("credential = \"{SECRET}\""),
        format!("api_token = \"{SECRET}\""),
        format!("url = [\"{SECRET}\"]"),
        format!("url = \"{SECRET}"),
        format!("url = {SECRET}"),
        format!("url = \"\"\"\n{SECRET}"),
    ] {
        error(&format!("[nodes.A]\n{wrong}\n"));
    }
    let in_name =
        format!("[nodes.A]\nurl = \"http://a:1\"\ncredential.bearer.token_env = \"{SECRET}\"\n");
    let unused = load(&in_name).external(&name("A")).unwrap_err();
    assert!(!format!("{unused} {unused:?}").contains(SECRET));
}

#[test]
fn a_given_file_must_exist() {
    let file = Path::new("/nonexistent/given.toml");
    let error = Settings::load(Some(file), Path::new("/")).unwrap_err();
    assert!(error.to_string().contains("/nonexistent/given.toml"));
}

#[test]
fn the_example_in_the_documentation_is_valid() {
    let page = include_str!("../../../docs/src/reference/settings.md");
    let (_, rest) = page.split_once("```toml\n").unwrap();
    let (example, _) = rest.split_once("```").unwrap();
    assert!(load(example).run.nodes.is_some());
}
