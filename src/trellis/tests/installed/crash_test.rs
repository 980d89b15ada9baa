//! `trellis crash-test` on shell scripts that save a file in one way or another.

mod isolation;
mod reports;

use std::{fs, process::Command};

use test_support::{
    machine::{has, has_namespaces},
    trellis_command::{Printed, TrellisCommand},
};

use super::trellis;

const IN_PLACE: &str = "echo blue > settings";
const RENAMES: &str = "echo blue > new && mv new settings";
const SYNCS_FILE: &str = "echo blue > new && sync new && mv new settings";
const SAFE: &str = "echo blue > new && sync new && mv new settings && sync .";
const CHECK: &str = r#"grep -qx blue settings || { [ $TRELLIS_SUCCEEDED = 0 ] && grep -qx red settings; } || { echo "no colour"; exit 3; }"#;

/// A project whose folder `data` has a file of settings.
fn project() -> Option<TrellisCommand> {
    let trellis = trellis();
    trellis.write("data/settings", "red\n");
    has_namespaces().then_some(trellis)
}

fn crash_test(trellis: &TrellisCommand, options: &[&str], script: &str) -> Printed {
    let start = ["crash-test", "--in", "data", "--seed", "1"];
    let printed = trellis.call(&[&start[..], options, &["--", "sh", "-c", script]].concat());
    assert_eq!(
        fs::read_to_string(trellis.path("data/settings")).unwrap(),
        "red\n"
    );
    printed
}

/// The report of a finding, and what its script prints.
pub(super) fn reproduce(trellis: &TrellisCommand, printed: &Printed) -> (String, String) {
    let text = format!("{}{}", printed.out, printed.err);
    let path = text.lines().find_map(|it| it.strip_prefix("its report: "));
    let path = trellis.path(path.unwrap());
    let report = fs::read_to_string(&path).unwrap();
    let (_, script) = report.split_once("```sh\n").unwrap();
    let (script, _) = script.split_once("```").unwrap();
    let mut shell = Command::new("sh");
    shell
        .args(["-c", script])
        .current_dir(path.parent().unwrap());
    let shown = String::from_utf8(shell.output().unwrap().stdout).unwrap();
    (report, shown)
}

#[test]
fn each_way_to_save_a_file_gets_its_verdict_with_and_without_a_check() {
    let Some(trellis) = project() else { return };
    let lost_write = "writes new <- lost; no sync of this file followed";
    let lost_rename = "renames new to settings <- lost; no sync of its folder followed";
    for (script, damage, fault, call) in [
        (
            IN_PLACE,
            "is empty",
            "a kill after it resizes settings",
            "resizes settings",
        ),
        (
            RENAMES,
            "is empty",
            "a power loss with kept names after it renames new",
            lost_write,
        ),
        (
            SYNCS_FILE,
            "has its old content",
            "a power loss after it has succeeded",
            lost_rename,
        ),
    ] {
        let title = format!("settings {damage}, following {fault}");
        crash_test(&trellis, &[], script).assert(1, &[&title, call]);
        let checked = crash_test(&trellis, &["--check", CHECK], script);
        checked.assert(
            1,
            &[
                &format!("(exit status: 3), following {fault}"),
                "| no colour",
            ],
        );
        // The script of a kill needs strace, and has a test of its own.
        if script != IN_PLACE {
            // Where the tested folder does not exist, the script needs only a shell.
            fs::rename(trellis.path("data"), trellis.path("away")).unwrap();
            let (report, shown) = reproduce(&trellis, &checked);
            fs::rename(trellis.path("away"), trellis.path("data")).unwrap();
            assert!(report.contains(call), "{report}");
            assert_eq!(shown, "no colour\n");
        }
    }
    for options in [&[][..], &["--check", CHECK]] {
        crash_test(&trellis, options, SAFE).assert(0, &["no failure in", "(100 %)"]);
    }
    crash_test(&trellis, &["--faults", "kills"], RENAMES).assert(0, &["(100 %)"]);
}

#[test]
fn a_lost_save_is_a_fault_of_its_own() {
    let Some(trellis) = project() else { return };
    for check in [&[][..], &["--check", CHECK]] {
        let with = |faults| [check, &["--faults", faults]].concat();
        crash_test(&trellis, check, SYNCS_FILE).assert(1, &[": a lost save: "]);
        crash_test(&trellis, &with("kills,power-losses"), SYNCS_FILE).assert(0, &[]);
        crash_test(&trellis, &with("kills,power-losses"), RENAMES).assert(1, &[]);
        crash_test(&trellis, &with("lost-saves"), SAFE).assert(0, &[]);
    }
    let either = ["--check", "grep -qxE 'red|blue' settings"];
    crash_test(&trellis, &either, SYNCS_FILE).assert(0, &["lost saves were not tested"]);
    // Neither the size nor the time of the file shows this change.
    let same = "echo tan > new && touch -r settings new && sync new && mv new settings";
    crash_test(&trellis, &[], same).assert(1, &["settings has its old content"]);
}

#[test]
fn a_pass_needs_a_check_that_fails_on_damaged_files() {
    let Some(trellis) = project() else { return };
    let creates = "cp settings copy && sync copy .";
    let after_success = |check| format!("[ $TRELLIS_SUCCEEDED = 0 ] || {check}");
    for (check, script, code) in [
        ("cat settings".to_owned(), SAFE, 2),
        ("grep . settings | tail -n 1".to_owned(), IN_PLACE, 2),
        (after_success("grep blue settings"), SAFE, 2),
        ("grep red settings".to_owned(), creates, 2),
        (after_success("grep red copy"), creates, 0),
        (
            after_success("[ ! -e settings ]"),
            "rm settings && sync .",
            0,
        ),
    ] {
        let reason = if code == 2 { "cannot be trusted" } else { "" };
        crash_test(&trellis, &["--check", &check], script).assert(code, &[reason]);
    }
}

#[test]
fn a_pass_needs_every_state() {
    let Some(trellis) = project() else { return };
    // The one careless round is far beyond the first calls of its kind.
    let late = "for n in $(seq 150); do echo $n > new; [ $n = 141 ] || sync new; mv new settings; sync .; done";
    let printed = crash_test(&trellis, &["--faults=power-losses"], late);
    printed.assert(1, &["settings is empty"]);

    // The checks of 20 states take longer than the time limit, however fast the machine is.
    let many = "for n in $(seq 20); do echo $n > $n; sync $n; done; echo blue > new && sync new && mv new settings";
    let slow = format!("sleep 1; {CHECK}");
    let options = ["--for=10s", "--jobs=1", "--check", &slow];
    let with = |faults| [&options[..], &["--faults", faults]].concat();
    crash_test(&trellis, &with("kills"), many).assert(2, &["the time was ", "raise --for"]);
    crash_test(&trellis, &with("kills,lost-saves"), many).assert(1, &["a lost save", "checked "]);
}

#[test]
fn a_test_that_could_prove_nothing_ends_with_the_reason() {
    let Some(trellis) = project() else { return };
    let in_place =
        "printf 'b' 1<> settings; sync settings; printf 'bl' 1<> settings; sync settings";
    let grows = "echo purple 1<> settings && sync settings";
    let with_backup = &format!("mv settings old; sync .; {SAFE}");
    for (options, script, reason) in [
        (
            &[][..],
            "echo broken; exit 4",
            "sh fails (exit status: 4) without any crash",
        ),
        (&[], "cat settings", "has changed no file"),
        (&["--check", "false"], SAFE, "after sh has succeeded"),
        (
            &["--check", "grep blue settings"],
            SAFE,
            "before sh has run",
        ),
        (&["--for", "1s"], "sleep 1000", "does not end within 1s"),
        (&[], in_place, "neither its old nor its new content"),
        (&[], grows, "add --check"),
        (&[], with_backup, "settings is missing, following a kill"),
    ] {
        crash_test(&trellis, options, script).assert(2, &[reason]);
    }
    fs::write(trellis.path("data/large"), vec![1; 257 << 20]).unwrap();
    crash_test(&trellis, &[], SAFE).assert(2, &["more than 256 MiB", "--in"]);
}

#[test]
fn kills_give_no_pass_to_a_program_that_stores_its_data_through_a_mapping() {
    let has_python = has(&["python3", "--version"], "apt-get install python3");
    let Some(trellis) = project().filter(|_| has_python) else {
        return;
    };
    let script = |end: &str| {
        format!(
            r#"python3 -c 'import mmap; file = open("settings", "r+b"); pages = mmap.mmap(file.fileno(), 0); pages[0] = 0; pages[:3] = b"tan"; {end}'"#
        )
    };
    let check = "--check=grep -qxE 'red|tan' settings";
    let synced = script("pages.flush()");
    crash_test(&trellis, &[check], &synced).assert(2, &["in settings through a memory mapping"]);
    crash_test(&trellis, &[check, "--faults=power-losses"], &synced).assert(0, &[]);
    // This program makes no file call at all.
    crash_test(&trellis, &[], &script("")).assert(1, &["a lost save"]);
}

#[test]
fn a_file_that_the_program_can_rebuild_needs_a_check_or_an_option() {
    let Some(trellis) = project() else { return };
    trellis.write("data/index", "settings\n");
    let appends = "echo blue > new && sync new && mv new more && sync . && echo 1 > index";
    crash_test(&trellis, &[], appends).assert(1, &["index is empty"]);
    crash_test(&trellis, &["--ignore=data/index"], appends).assert(0, &[]);
    trellis.write(
        "check",
        "grep -q red settings && { [ $TRELLIS_SUCCEEDED = 0 ] || grep -q blue more; }",
    );
    let checked = crash_test(&trellis, &["--check=sh ../check"], appends);
    checked.assert(
        0,
        &["a crash can empty or remove index, and the check accepts"],
    );
}

#[test]
fn an_ignored_error_of_the_disk_is_found() {
    let Some(trellis) = project() else { return };
    let options = ["--faults", "failing-disks", "--check", CHECK];
    for (script, fault, call) in [
        (
            "echo blue > new; sync new; mv new settings; sync .",
            "a write to new that finds the disk full, although",
            "failed with ENOSPC",
        ),
        (
            "echo blue > new && { sync new; mv new settings; sync .; :; }",
            "a failed sync of new",
            "failed with EIO",
        ),
    ] {
        crash_test(&trellis, &options, script).assert(1, &[fault, call]);
    }
    crash_test(&trellis, &options, SAFE).assert(0, &["3 of 3 states"]);
}

#[test]
fn a_file_with_a_request_and_a_check_needs_no_client() {
    let Some(trellis) = project() else { return };
    let knows_request =
        r#"[ "$TRELLIS_SUCCEEDED" = 0 ] || [ "$TRELLIS_REQUEST" = save ] || exit 4"#;
    trellis.write(
        "apps/check.sh",
        &format!("cd data\n{CHECK}\n{knows_request}"),
    );
    let search = |script: &str| {
        let file = format!(
            "init = [\"run sh -c 'echo red > $0/settings' {{{{ node.data }}}}\"]
            requests.save = \"run sh -c 'cd data; {script}'\"
            checks.colour = 'run sh {{{{ app.dir }}}}/check.sh'
            promises = {{ cluster = '1 node', survives = ['kills', 'power losses'], during = ['save'] }}"
        );
        trellis.write("apps/tool.toml", &file);
        trellis.call(&[
            "explore",
            "--app=tool",
            "--seed=1",
            "--shrink-for=0s",
            "--confirm=1",
        ])
    };
    search(SAFE).assert(0, &["no failure"]);
    let file = fs::read_to_string(trellis.path("apps/tool.toml")).unwrap();
    trellis.write(
        "apps/tool.toml",
        &file.replace("'kills'", "'kills', 'failing disks'"),
    );
    let refused = trellis.call(&["explore", "--app=tool"]);
    refused.assert(2, &["crash-test --faults failing-disks"]);
    search(SYNCS_FILE).assert(1, &["A crash after save", "no colour"]);

    let locked = search(&format!(
        "mkdir lock 2>&1 && {SAFE} && rmdir lock && sync ."
    ));
    assert!(reproduce(&trellis, &locked).1.contains("File exists"));

    let found = search(IN_PLACE);
    found.assert(1, &["no colour"]);
    let (report, shown) = reproduce(&trellis, &found);
    let title = report.lines().next().unwrap();
    assert!(
        title.contains("after it resizes settings, during save"),
        "{report}"
    );
    assert!(
        report.contains("file calls before the last crash") && report.contains("cd data\ngrep"),
        "{report}"
    );
    assert_eq!(shown, "no colour\n");
}

/// Runs `script` in a shell in which `$0` is the command, after the words of `prefix`.
fn in_shell(trellis: &TrellisCommand, prefix: &[&str], script: &str) -> Printed {
    let words = [prefix, &["sh", "-c", script, env!("CARGO_BIN_EXE_trellis")]].concat();
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).current_dir(trellis.path(""));
    command.env("TRELLIS_STATE", trellis.state());
    command.output().unwrap().into()
}

#[test]
fn too_few_file_descriptors_are_not_blamed_on_the_kernel() {
    let Some(trellis) = project() else { return };
    let mut is_limit_named = false;
    for limit in 8..32 {
        let script = format!("ulimit -n {limit}; exec \"$0\" crash-test --in data -- true");
        let printed = in_shell(&trellis, &[], &script);
        for advice in ["Linux", "namespaces"] {
            assert!(!printed.err.contains(advice), "{limit}: {printed:?}");
        }
        is_limit_named |= printed.err.contains("ulimit");
    }
    assert!(is_limit_named);
}

#[test]
fn a_temporary_folder_that_the_program_fills_is_named() {
    let Some(trellis) = project() else { return };
    let unshare = ["unshare", "-rm"];
    if !has(&["unshare", "-rm", "true"], "install util-linux") {
        return;
    }
    for (ending, disk) in [
        ("exit 1", "/small, whose disk is full"),
        ("rm large; exit 1", "/small, whose disk "),
        ("exit 0", "/small, whose disk "),
    ] {
        let script = format!(
            "mkdir -p small && mount -t tmpfs -o size=4m none small || exit
            TMPDIR=$PWD/small \"$0\" crash-test --in data -- sh -c 'head -c 9000000 /dev/zero >large; {ending}'"
        );
        in_shell(&trellis, &unshare, &script).assert(2, &[disk, "TMPDIR"]);
    }
}
