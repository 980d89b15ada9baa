//! Images that Trellis did not build: the contract on three kinds, and a registry with a password. Skipped without Docker, except in CI.

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Arc, LazyLock},
};

use deployer_contract::{Backend, copy_program, skip, unique};
use serde_json::json;
use trellis_docker::DockerDeployer;

const PROGRAM: &str = env!("CARGO_BIN_EXE_contract-program");

/// Imports the program `$1` with its libraries and nothing else. All files belong to the user 999. Further arguments are those of `docker import`.
const IMPORT: &str = r#"
set -eu
root=$(mktemp -d)
trap 'rm -r "$root"' EXIT
chmod 755 "$root"
mkdir "$root/etc" "$root/state"
echo app:x:999:999::/: > "$root/etc/passwd"
cp "$1" "$root/contract-program"
for library in $(ldd "$1" | grep -o '/[^ ]*'); do
    cp -L --parents "$library" "$root"
done
shift
tar -C "$root" --owner 999 --group 999 -c . | docker import "$@"
"#;

const PLAIN: &str = r#"ENTRYPOINT ["/contract-program"]"#;
const CHANGING: &str = r#"ENTRYPOINT ["/contract-program", "as", "999"]"#;

/// The output of a command that must succeed.
fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn succeeds(program: &str, args: &[&str]) -> bool {
    let output = Command::new(program).args(args).output();
    output.is_ok_and(|output| output.status.success())
}

/// Imports `image`, and returns a program in `folder` whose nodes run it.
fn import(image: &str, changes: &[&str], folder: &Path) -> PathBuf {
    // An image of an earlier test run would lose its name.
    succeeds("docker", &["image", "rm", image]);
    let mut import = Command::new("sh");
    import.args(["-c", IMPORT, "sh", PROGRAM]);
    import.args(changes.iter().flat_map(|change| ["--change", change]));
    output(import.args(["-", image]));
    let program = folder.join("contract-program");
    fs::create_dir_all(folder).unwrap();
    output(Command::new("cp").arg(PROGRAM).arg(&program));
    fs::write(program.with_extension("image"), image).unwrap();
    program
}

/// Defines a module with a backend whose nodes run an image with `$changes`.
macro_rules! on_image {
    ($kind:ident, $changes:expr $(, $test:ident)*) => {
        mod $kind {
            use super::*;

            static IMAGE: LazyLock<PathBuf> = LazyLock::new(|| {
                // The check of the backend reports a missing engine.
                if !succeeds("docker", &["info"]) {
                    return PROGRAM.into();
                }
                let name = concat!("trellis-contract-", stringify!($kind));
                import(name, &$changes, &Path::new(env!("CARGO_TARGET_TMPDIR")).join(name))
            });

            fn backend() -> Backend {
                Backend {
                    deployer: Arc::new(DockerDeployer::default()),
                    program: IMAGE.clone(),
                }
            }

            on_image!(@tests $($test)*);
        }
    };
    (@tests) => { deployer_contract::contract_tests!(backend); };
    (@tests $($test:ident)+) => { deployer_contract::contract_tests!(backend: $($test,)+); };
}

on_image!(without_shell, [PLAIN]);
on_image!(with_user, [PLAIN, "USER app"]);
on_image!(changing_user, [CHANGING, "VOLUME /state"]);
// Nothing tells its user, so only private files are out of its reach.
on_image!(
    changing_to_unknown_user,
    [CHANGING],
    a_node_is_initialised_upgraded_and_stopped_by_its_signal
);

/// A registry on the loopback address; it ends when this is dropped.
struct Registry {
    process: Child,
    address: String,
}

impl Registry {
    fn start(folder: &Path) -> Self {
        // The user `qa` with the password `sesame`.
        let users = "qa:$2y$05$bk7lVUTqkQrFp/m3RS9hZelu5Or7kmZ6ki6V1mX5Yca7QZVaf/M7W";
        fs::write(folder.join("users"), users).unwrap();
        let config = json!({
            "version": 0.1,
            "storage": {"filesystem": {"rootdirectory": folder.join("images")}},
            "auth": {"htpasswd": {"realm": "test", "path": folder.join("users")}},
            "http": {"addr": "127.0.0.1:0"},
            "log": {"accesslog": {"disabled": true}},
        });
        fs::write(folder.join("registry.yml"), config.to_string()).unwrap();
        let mut process = Command::new("docker-registry")
            .arg("serve")
            .arg(folder.join("registry.yml"))
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut log = BufReader::new(process.stderr.take().unwrap());
        let address = log.by_ref().lines().find_map(|line| {
            let line = line.unwrap();
            let (_, rest) = line.split_once("listening on ")?;
            Some(rest.split('"').next()?.to_owned())
        });
        // Ends with the registry.
        std::thread::spawn(move || std::io::copy(&mut log, &mut std::io::sink()));
        let address = address.expect("the registry starts");
        Self { process, address }
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn images_are_pushed_and_pulled_with_the_login_of_the_user() {
    if !succeeds("docker", &["info"]) || !succeeds("docker-registry", &["--version"]) {
        return skip(
            "it needs Docker and a registry; try: apt-get install docker.io docker-registry",
        );
    }
    let home = tempfile::tempdir().unwrap();
    let registry = Registry::start(home.path());
    let address = registry.address.as_str();
    let run = |program: &Path, args: &[&str]| {
        let mut command = Command::new(program);
        output(command.args(args).env("DOCKER_CONFIG", home.path()))
    };
    let (docker, program) = (Path::new("docker"), home.path().join("contract-program"));
    copy_program(PROGRAM, &program);
    let push = || run(&program, &["push", address, "sleep"]);
    let refused = push();
    assert!(refused.contains("`docker login`"), "{refused}");
    let login = ["login", "--username", "qa", "--password", "sesame", address];
    run(docker, &login);
    let image = push();
    let image = image.trim();
    assert!(image.starts_with(address), "{image}");

    run(docker, &["image", "rm", image]);
    fs::write(program.with_extension("image"), image).unwrap();
    let state = home.path().join(unique("state"));
    let pull = || run(&program, &["watch", "docker", state.to_str().unwrap()]);
    run(docker, &["logout", address]);
    let refused = pull();
    assert!(refused.contains("no basic auth credentials"), "{refused}");
    run(docker, &login);
    // The image has no entry point, so its node does not start.
    let pulled = pull();
    assert!(pulled.contains("cannot start container"), "{pulled}");
    run(docker, &["image", "rm", image]);
}
