//! The contract on Kubernetes with images that Trellis did not build, none of which has a shell. Skipped without a cluster, except in CI.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::LazyLock,
};

use deployer_contract::{Backend, contract_tests, copy_program};
use tempfile::NamedTempFile;
use trellis_kubernetes::KubernetesConfig;

use crate::kubernetes_support::{PROGRAM, configured, with_additions};

/// Imports the program `$0` with its libraries as the image `$1`, with the entry point `$2` and the user `$3`.
const IMPORT: &str = r#"
set -eu
root=$(mktemp -d)
trap 'rm -r "$root"' EXIT
chmod 755 "$root"
mkdir "$root/etc"
echo app:x:999:999::/: > "$root/etc/passwd"
cp "$0" "$root/program"
cp -L --parents $(ldd "$0" | grep -o '/[^ ]*') "$root"
docker image rm "$1" || true
tar -C "$root" -c . | docker import --change "ENTRYPOINT $2" --change "USER $3" - "$1"
"#;

/// Imports an image, and returns a program whose nodes run it.
fn import(kind: &str, entry_point: &str, user: &str) -> PathBuf {
    let image = format!("trellis-contract-pod:{kind}");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("pod-{kind}"));
    let program = folder.join("contract-program");
    fs::create_dir_all(folder).unwrap();
    copy_program(PROGRAM, &program);
    fs::write(program.with_extension("image"), &image).unwrap();
    let docker = Command::new("docker").arg("info").output();
    // The check of the backend skips the tests on such a machine.
    if docker.is_ok_and(|output| output.status.success()) {
        let mut import = Command::new("sh");
        import.args(["-c", IMPORT, PROGRAM, &image, entry_point, user]);
        let output = import.output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    program
}

/// All tests of an image share a deployer, which tries the image once.
fn backend(program: PathBuf) -> Backend {
    let deployer = configured(KubernetesConfig::default()).deployer;
    Backend { deployer, program }
}

mod without_shell {
    use super::*;

    static BACKEND: LazyLock<Backend> =
        LazyLock::new(|| backend(import("root", r#"["/program"]"#, "0")));

    contract_tests!(shared);

    fn shared() -> Backend {
        BACKEND.clone()
    }
}

mod with_user {
    use super::*;

    static BACKEND: LazyLock<Backend> =
        LazyLock::new(|| backend(import("user", r#"["/program"]"#, "app")));

    contract_tests!(
        shared:
        nodes_have_their_files_and_can_be_reached,
        a_node_is_initialised_upgraded_and_stopped_by_its_signal,
    );

    fn shared() -> Backend {
        BACKEND.clone()
    }
}

mod changing_user {
    use super::*;

    /// Private files and the data volume need the advice of the book.
    static WITH_USER: LazyLock<(Backend, NamedTempFile)> = LazyLock::new(|| {
        let user = "spec: { securityContext: { runAsUser: 999, runAsGroup: 999 } }";
        let (mut backend, file) = with_additions(user);
        backend.program = import("changing", r#"["/program", "as", "999"]"#, "0");
        (backend, file)
    });

    contract_tests!(
        with_user:
        nodes_have_their_files_and_can_be_reached,
        saved_data_can_be_restored_on_the_same_and_on_another_node,
    );

    fn with_user() -> Backend {
        WITH_USER.0.clone()
    }
}
