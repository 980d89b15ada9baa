//! Shared code of the tests for Kubernetes: `kubectl`, kubeconfigs, and the rights in the book.

use std::{
    env, fs,
    io::Write as _,
    path::Path,
    process::{Command, Stdio},
    sync::Arc,
    thread,
};

use deployer_contract::Backend;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use trellis_kubernetes::{KubernetesConfig, KubernetesDeployer};

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_contract-program");

const BOOK: &str = include_str!("../../../../docs/src/how-to/kubernetes-shared.md");

/// The variable that marks the process of [`as_user`], with its argument.
const ARGUMENT: &str = "TRELLIS_TEST_ARGUMENT";

pub(crate) fn configured(config: KubernetesConfig) -> Backend {
    Backend {
        deployer: Arc::new(KubernetesDeployer::new(config)),
        program: PROGRAM.into(),
    }
}

/// A configuration with these additions, and the file that it needs.
pub(crate) fn config(additions: &str) -> (KubernetesConfig, NamedTempFile) {
    let file = file(additions);
    let config = KubernetesConfig {
        pod: Some(file.path().to_owned()),
        ..KubernetesConfig::default()
    };
    (config, file)
}

/// A backend with these additions, and the file that it needs.
pub(crate) fn with_additions(additions: &str) -> (Backend, NamedTempFile) {
    let (config, file) = config(additions);
    (configured(config), file)
}

pub(crate) fn file(text: &str) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    file
}

/// Runs `kubectl` with `input`, and returns its output or its errors.
pub(crate) fn try_kubectl(arguments: &str, input: &str) -> Result<String, String> {
    let mut kubectl = Command::new("kubectl");
    kubectl.args(arguments.split(' ')).stdin(Stdio::piped());
    let kubectl = kubectl.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut kubectl = kubectl.spawn().map_err(|error| error.to_string())?;
    // It may end without reading.
    let _ = kubectl.stdin.take().unwrap().write_all(input.as_bytes());
    let output = kubectl.wait_with_output().unwrap();
    if output.status.success() {
        return Ok(String::from_utf8(output.stdout).unwrap());
    }
    Err(String::from_utf8(output.stderr).unwrap())
}

#[track_caller]
pub(crate) fn kubectl(arguments: &str) -> String {
    try_kubectl(arguments, "").unwrap()
}

/// The objects that `kubectl get` finds.
#[track_caller]
pub(crate) fn items(arguments: &str) -> Vec<Value> {
    let mut list: Value = kubectl(&format!("{arguments} -o json")).parse().unwrap();
    serde_json::from_value(list["items"].take()).unwrap()
}

/// The current context as a kubeconfig of its own.
pub(crate) fn current_kubeconfig() -> Value {
    let view = kubectl("config view --minify --flatten -o json");
    view.parse().unwrap()
}

/// `kubeconfig` for the user with `token`.
pub(crate) fn with_token(mut kubeconfig: Value, token: &str) -> NamedTempFile {
    kubeconfig["users"][0]["user"] = json!({ "token": token });
    file(&kubeconfig.to_string())
}

/// The Role in the book, for `namespace`.
pub(crate) fn role(namespace: &str) -> String {
    block("kind: Role").replace("namespace: qa", &format!("namespace: {namespace}"))
}

/// The ClusterRole that the book describes.
pub(crate) fn cluster_role() -> String {
    let role = block("kind: Role").replace(", namespace: qa", "");
    role.replace("kind: Role", "kind: ClusterRole") + block("resources: [namespaces]")
}

fn block(part: &str) -> &'static str {
    let blocks = BOOK.split("```yaml\n").skip(1);
    let mut blocks = blocks.filter_map(|rest| rest.split("```").next());
    blocks.find(|block| block.contains(part)).unwrap()
}

/// The argument of [`as_user`], in the process that it has started.
pub(crate) fn user_argument() -> Option<String> {
    env::var(ARGUMENT).ok()
}

/// Runs the current test again, in a process that has only `kubeconfig`.
pub(crate) fn as_user(kubeconfig: &Path, argument: &str) {
    let mut test = Command::new(env::current_exe().unwrap());
    test.args(["--exact", thread::current().name().unwrap()]);
    test.env("KUBECONFIG", kubeconfig).env(ARGUMENT, argument);
    let output = test.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(printed.contains("ok. 1 passed"), "{printed}{errors}");
}
