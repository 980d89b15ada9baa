//! The parts of the command that only other builds use: a static one, and one for another system.

use std::{fs, path::Path, process::Command};

use test_support::{machine::has, trellis_command::Printed};

use crate::node::repository;

/// Runs a shell script in `folder`, with the path of the repository as `$0`.
fn shell(folder: &Path, script: &str) -> Printed {
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).arg(repository());
    shell.current_dir(folder).output().unwrap().into()
}

#[test]
fn a_build_with_containers_for_another_system_stops_with_one_sentence() {
    let folder = tempfile::tempdir().unwrap();
    let run = |script| shell(folder.path(), script);
    run(r#"rustc --edition 2024 "$0/src/providers/docker/build.rs""#).assert(0, &[]);
    let error = "cargo::error=the cargo features docker and kubernetes need Linux, not macos";
    run("CARGO_CFG_TARGET_OS=macos ./build").assert(0, &[error]);
    assert!(
        !run("CARGO_CFG_TARGET_OS=linux ./build")
            .out
            .contains("error")
    );
}

#[test]
#[cfg(target_env = "gnu")]
fn a_static_command_loads_no_name_service_module() {
    const LOOKUP: &str = r#"
        mod static_names;
        fn main() {
            if std::env::args().len() > 1 { static_names::use_no_modules() }
            println!("{:?}", std::net::ToSocketAddrs::to_socket_addrs("node.test:1").unwrap());
        }"#;
    if !has(&["unshare", "-rmn", "true"], "apt-get install util-linux") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("lookup.rs", LOOKUP),
        (
            "module.c",
            "__attribute__((constructor)) void crash() { __builtin_trap(); }",
        ),
        ("nsswitch.conf", "hosts: crash files\n"),
        ("hosts", "127.0.0.9 node.test\n"),
    ] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let build = r#"cp "$0/src/trellis/src/static_names.rs" .
        rustc --edition 2024 -C target-feature=+crt-static lookup.rs
        cc -shared -o libnss_crash.so.2 module.c"#;
    shell(folder.path(), build).assert(0, &[]);
    let look_up = |argument| {
        let mounts = "for it in hosts nsswitch.conf; do mount --bind $it /etc/$it; done";
        let script =
            format!("unshare -rmn sh -ec '{mounts}; LD_LIBRARY_PATH=. ./lookup {argument}'");
        shell(folder.path(), &script)
    };
    let crashed = look_up("");
    assert!(crashed.code.is_none_or(|code| code > 128), "{crashed:?}");
    look_up("without-modules").assert(0, &["127.0.0.9:1"]);
}
