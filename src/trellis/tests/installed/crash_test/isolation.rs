//! The program and the check run as usual, but cannot change a real file or leave anything behind.

use std::{
    collections::BTreeMap,
    fs::{self, Permissions},
    io::Write as _,
    net::TcpListener,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use test_support::{
    machine::has,
    trellis_command::{Printed, TrellisCommand},
};
use walkdir::WalkDir;

use super::{CHECK, SAFE, crash_test, project};
use crate::{eventually, number};

/// The mode and the content of everything below `folder`.
fn snapshot(folder: &Path) -> BTreeMap<PathBuf, (u32, Vec<u8>)> {
    let entries = WalkDir::new(folder).into_iter().map(|entry| {
        let entry = entry.unwrap();
        let content = match fs::read_link(entry.path()) {
            Ok(target) => target.into_os_string().into_encoded_bytes(),
            Err(_) => fs::read(entry.path()).unwrap_or_default(),
        };
        let mode = entry.metadata().unwrap().permissions().mode();
        (entry.into_path(), (mode, content))
    });
    entries.collect()
}

#[test]
fn no_real_file_changes_whatever_the_program_and_the_check_do() {
    let Some(trellis) = project() else { return };
    for file in [
        "data/own",
        "data/sub/own",
        "shared/a",
        "shared/b",
        "home/.rc",
    ] {
        trellis.write(&format!("real/{file}"), file);
    }
    let real = trellis.path("real").canonicalize().unwrap();
    for (link, target) in [
        ("file", "../shared/a".into()),
        ("folder", real.join("shared")),
        ("dangling", "../shared/new".into()),
        ("back", real.join("data/own")),
    ] {
        symlink::<PathBuf, _>(target, real.join("data").join(link)).unwrap();
    }
    fs::hard_link(real.join("shared/b"), real.join("data/hard")).unwrap();
    let paths = [
        "own",
        "sub",
        "file",
        "folder/b",
        "folder/new",
        "dangling",
        "back",
        "hard",
        "../shared",
        "../shared/a",
        "../data/own",
        "$HOME/.rc",
        "$HOME",
        "$REAL/shared/b",
        "$REAL/data/sub/own",
    ];
    let operations = [
        "echo new > A",
        "echo new >> A",
        "echo new 1<> A",
        "truncate -s 1 A",
        "rm -rf A",
        "mv A B",
        "cp -r A B",
        "ln -f A B",
        "ln -sf A B",
        "chmod 700 A",
        "mkdir A",
        "sed -i s/a/b/ A",
    ];
    let before = snapshot(&real);
    let seed = number("TRELLIS_TEST_SEED").unwrap_or(1);
    let mut random = fastrand::Rng::with_seed(seed as u64);
    let mut script = || {
        let lines = (0..8).map(|_| {
            let words = random.choice(operations).unwrap().split(' ');
            let words = words.map(|word| match word {
                "A" | "B" => random.choice(paths).unwrap(),
                other => other,
            });
            words.collect::<Vec<_>>().join(" ")
        });
        lines.collect::<Vec<_>>().join("\n") + "\ntrue"
    };
    for round in 0..24 {
        let script = script();
        let roles: &[&str] = match round % 2 {
            0 => &["--faults=kills", "--", "sh", "-c", &script],
            _ => &["--faults=kills", "--check", &script, "--", "touch", "more"],
        };
        let mut command = trellis.command(&[&["crash-test", "--in=real/data"], roles].concat());
        command.env("HOME", real.join("home")).env("REAL", &real);
        let printed: Printed = command.output().unwrap().into();
        let output = format!("{}{}", printed.out, printed.err);
        assert!(snapshot(&real) == before, "seed {seed}:\n{script}");
        assert!(output.contains("results for CI"), "{script}\n{printed:?}");
    }
}

#[test]
fn a_change_of_existing_data_elsewhere_prevents_a_verdict() {
    let Some(trellis) = project() else { return };
    trellis.write("history", "old\n");
    symlink("../history", trellis.path("data/link")).unwrap();
    for change in [
        "echo new > link",
        "echo new >> ../history",
        "rm ../history",
        "echo new > ../next && mv ../next ../history",
    ] {
        let script = format!("{change}; {SAFE}");
        let printed = crash_test(&trellis, &[], &script);
        printed.assert(
            2,
            &["changes data outside", "/history", "use --in", "--ignore"],
        );
        crash_test(&trellis, &["--ignore", "history"], &script).assert(0, &[]);
    }
    assert_eq!(
        fs::read_to_string(trellis.path("history")).unwrap(),
        "old\n"
    );

    // Reading it, or opening it as a lock, changes nothing.
    let harmless = format!("cat link; : >> ../history; echo a > ../fresh; {SAFE}");
    crash_test(&trellis, &[], &harmless).assert(0, &["not tested", "/fresh"]);
    assert!(!trellis.path("fresh").exists());
    let moves_out = "gzip -c settings > ../settings.gz && rm settings";
    crash_test(&trellis, &[], moves_out).assert(2, &["may have moved its content"]);
}

#[test]
fn every_path_to_the_folder_leads_to_the_copy() {
    let Some(trellis) = project() else { return };
    let data = trellis.path("data").canonicalize().unwrap();
    symlink(&data, trellis.path("link")).unwrap();
    let script = format!(
        "echo blue > {}/settings; echo a > ../link/more",
        data.display()
    );
    let check = format!(
        "grep -q . {}/settings && rm ../link/settings",
        data.display()
    );
    let printed = crash_test(&trellis, &["--check", &check], &script);
    printed.assert(1, &["a kill after it resizes settings"]);
    assert_eq!(fs::read_dir(&data).unwrap().count(), 1);

    // The usual folder of reports is in the current one.
    trellis.write("count", "1\n");
    let before = snapshot(&trellis.path("target"));
    let temporary = tempfile::tempdir().unwrap();
    let mut command = trellis.command(&["crash-test", "--", "sh", "-c", "echo 2 > count"]);
    let printed: Printed = command
        .env("TMPDIR", temporary.path())
        .output()
        .unwrap()
        .into();
    printed.assert(1, &["count is empty"]);
    assert_eq!(snapshot(&trellis.path("target")), before);
}

#[test]
fn files_from_tmpdir_and_locks_without_permissions_work_as_usual() {
    let Some(trellis) = project() else { return };
    let save = |sync: &str| {
        format!(
            "(umask 777; echo 1 > lock); new=$(mktemp) && echo blue > $new && {sync} $new && mv $new settings && rm -f lock && sync ."
        )
    };
    crash_test(&trellis, &[], &save("sync")).assert(0, &[]);
    let options = ["--faults=failing-disks", "--check", CHECK];
    crash_test(&trellis, &options, &save("sync")).assert(0, &[]);
    crash_test(&trellis, &[], &save("true")).assert(1, &["settings is empty", "power loss"]);

    // A write after the move belongs to the folder.
    let late = "exec 3> $TMPDIR/a && mv $TMPDIR/a settings && echo blue >&3 && sync settings .";
    crash_test(&trellis, &[], late).assert(1, &["settings is empty", "a kill"]);
    let linked = "echo blue > $TMPDIR/a && ln $TMPDIR/a more && sync .";
    crash_test(&trellis, &[], linked).assert(1, &["a lost save: more is empty"]);
}

#[test]
fn a_call_that_only_the_copy_refuses_is_not_blamed_on_the_program() {
    let Some(trellis) = project() else { return };
    trellis.write("cache", "blue\n");
    for (script, call) in [
        (
            "ln -f ../cache settings || cp ../cache settings",
            "makes a hard link",
        ),
        ("echo blue > ../new; mv ../new settings", "renames a file"),
        ("mv settings ../old; echo blue > settings", "renames a file"),
    ] {
        crash_test(&trellis, &[], script).assert(2, &[call, "does not run as usual"]);
    }
}

#[test]
fn every_run_gets_the_same_input() {
    let Some(trellis) = project() else { return };
    let script = "head -n 1 > new && sync new && mv new settings && sync . && echo 1 >> log";
    let options = [
        "crash-test",
        "--in=data",
        "--faults=failing-disks",
        "--check",
        CHECK,
    ];
    let mut command = trellis.command(&[&options[..], &["--", "sh", "-c", script]].concat());
    trellis.write("input", "blue\n");
    command.stdin(fs::File::open(trellis.path("input")).unwrap());
    Printed::from(command.output().unwrap()).assert(0, &[]);

    // This pipe stays open until the test has ended.
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(b"blue\n").unwrap();
    Printed::from(command.stdin(reader).output().unwrap()).assert(0, &[]);
}

#[test]
fn a_daemon_of_a_check_ends_before_the_next_state() {
    let Some(trellis) = project() else { return };
    // Each check fails if it finds the daemon of an earlier one.
    let marker = format!("1000.{}", std::process::id());
    let check = format!(
        "! grep -qsa '{marker}[[:cntrl:]]$' /proc/[0-9]*/cmdline || exit; env -i setsid -f sleep {marker}; {CHECK}"
    );
    crash_test(&trellis, &["--jobs=1", "--check", &check], SAFE).assert(0, &["(100 %)"]);
}

#[test]
fn checks_at_the_same_time_have_their_own_networks_unless_they_need_the_real_one() {
    let has_python = has(&["python3", "--version"], "apt-get install python3");
    let Some(trellis) = project().filter(|_| has_python) else {
        return;
    };
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("(\"127.0.0.1\", {})", server.local_addr().unwrap().port());
    let listens =
        format!("server = socket.create_server({address}); socket.create_connection({address})");
    for python in [listens, format!("socket.create_connection({address})")] {
        let check = format!("python3 -c 'import socket; {python}' || exit; {CHECK}");
        crash_test(&trellis, &["--jobs=2", "--check", &check], SAFE).assert(0, &["(100 %)"]);
    }
}

/// Starts a test whose program waits, and returns the folder with its copies.
fn start_waiting(trellis: &TrellisCommand) -> (std::process::Child, PathBuf) {
    let temporary = trellis.path("tmp");
    fs::create_dir(&temporary).unwrap();
    fs::set_permissions(&temporary, Permissions::from_mode(0o777)).unwrap();
    let script =
        "setsid -f sh -c 'echo $$ > pid.new; mv pid.new pid; exec sleep 1000'; exec sleep 1000";
    let mut command = trellis.command(&["crash-test", "--in", "data", "--", "sh", "-c", script]);
    let run = command
        .env("TMPDIR", &temporary)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    let copies = || Some(fs::read_dir(&temporary).ok()?.next()?.ok()?.path());
    eventually("the program", || {
        copies().is_some_and(|it| it.join("program/copy/pid").exists())
    });
    (run.unwrap(), copies().unwrap())
}

#[test]
fn the_copies_are_private_and_nothing_outlives_an_interrupt_or_a_cleanup() {
    for signal in ["-INT", "-KILL"] {
        let Some(trellis) = project() else { return };
        let (mut run, copies) = start_waiting(&trellis);
        assert_eq!(copies.metadata().unwrap().permissions().mode() & 0o077, 0);
        let pid = fs::read_to_string(copies.join("program/copy/pid")).unwrap();
        let id = run.id().to_string();
        let sent = Command::new("sh")
            .args(["-c", "kill $0 $1", signal, &id])
            .status();
        assert!(sent.unwrap().success());
        let code = run.wait().unwrap().code();
        if signal == "-INT" {
            assert_eq!(code, Some(130));
        } else {
            assert!(trellis.ok(&["clean"]).contains("removed"));
        }
        let process = Path::new("/proc").join(pid.trim());
        eventually("its end", || !process.join("cwd").exists());
        assert!(!copies.exists());
        assert!(trellis.ok(&["clean"]).contains("nothing to clean"));
    }
}
