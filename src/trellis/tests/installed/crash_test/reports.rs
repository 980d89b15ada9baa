//! What a crash test leaves for a maintainer and for CI, and the function for Rust tests.

use std::{
    ffi::OsStr,
    fs::{self, Permissions},
    os::unix::{ffi::OsStrExt as _, fs::PermissionsExt as _},
    path::PathBuf,
    process::Command,
};

use test_support::{
    machine::has,
    trellis_command::{Printed, TrellisCommand},
};
use trellis::{CrashFault, CrashTest, CrashTestError};

use super::{CHECK, IN_PLACE, RENAMES, SAFE, SYNCS_FILE, crash_test, project, reproduce};
use crate::texts_below;

/// The path that follows `label` in the output.
fn path_after(trellis: &TrellisCommand, printed: &Printed, label: &str) -> PathBuf {
    let mut lines = printed.out.lines().chain(printed.err.lines());
    trellis.path(lines.find_map(|it| it.strip_prefix(label)).unwrap())
}

#[test]
fn with_strace_the_script_repeats_the_fault_on_the_real_program() {
    let has_strace = has(&["strace", "-V"], "apt-get install strace");
    let Some(trellis) = project().filter(|_| has_strace) else {
        return;
    };
    let absolute = format!("echo blue > {}", trellis.path("data/settings").display());
    for (fault, script) in [
        ("kills", IN_PLACE),
        ("kills", &absolute),
        (
            "kills",
            "cat settings; truncate -s 0 ./settings; echo blue >> settings",
        ),
        ("kills", "rm settings; echo blue > settings"),
        (
            "kills",
            "new=$(mktemp -p .); mv $new settings; echo blue >> settings",
        ),
        (
            "failing-disks",
            "echo blue > new; sync new; mv new settings; sync .",
        ),
    ] {
        for (check, shown) in [
            (&["--check", CHECK][..], "no colour"),
            (&[], "settings is "),
        ] {
            let printed = crash_test(&trellis, &[&["--faults", fault], check].concat(), script);
            // Without the files that Trellis has saved, only the program can show the loss.
            let report = path_after(&trellis, &printed, "its report: ");
            fs::remove_dir_all(report.with_file_name("crashed")).unwrap();
            let (report, output) = reproduce(&trellis, &printed);
            assert!(output.contains(shown), "{output}\n{report}");
            assert_eq!(fs::read(trellis.path("data/settings")).unwrap(), b"red\n");
        }
    }
}

#[test]
fn with_strace_the_script_spares_a_folder_that_the_program_finds_by_itself() {
    let has_strace = has(&["strace", "-V"], "apt-get install strace");
    let Some(trellis) = project().filter(|_| has_strace) else {
        return;
    };
    let real = trellis.path("home/.tool/settings");
    trellis.write("home/.tool/settings", "red\n");
    let script = "echo 1 > ~/notes; echo blue > ~/.tool/settings";
    let program = ["--", "sh", "-c", script];
    let mut command = trellis.command(&[&["crash-test", "--in=home/.tool"][..], &program].concat());
    let printed: Printed = command
        .env("HOME", trellis.path("home"))
        .output()
        .unwrap()
        .into();
    assert_eq!(reproduce(&trellis, &printed).1, "settings is empty\n");
    assert_eq!(fs::read(real).unwrap(), b"red\n");
    assert!(!trellis.path("home/notes").exists());

    // Started from another folder, the script does not take a folder there for its own.
    trellis.write("copy/mine", "");
    let script = path_after(&trellis, &printed, "its report: ").with_file_name("reproduce.sh");
    let output = Command::new("sh")
        .arg(script)
        .current_dir(trellis.path(""))
        .output();
    Printed::from(output.unwrap()).assert(1, &["The loss was reproduced."]);
    assert!(trellis.path("copy/mine").exists());

    // The machine of a maintainer does not have that folder.
    fs::remove_dir_all(trellis.path("home")).unwrap();
    assert_eq!(reproduce(&trellis, &printed).1, "settings is empty\n");
    assert!(!trellis.path("home").exists());
}

#[test]
fn a_report_names_every_damaged_file_and_has_a_command_that_finds_it_again() {
    let Some(trellis) = project() else { return };
    trellis.write("data/key", "old\n");
    let printed = crash_test(
        &trellis,
        &["--faults=kills"],
        "echo 1 > settings; echo 2 > key",
    );
    printed.assert(
        1,
        &["settings is empty, following", "can damage: key is empty"],
    );

    let printed = crash_test(
        &trellis,
        &["--faults=power-losses"],
        &format!("echo 1 > log; {RENAMES}"),
    );
    let (report, _) = reproduce(&trellis, &printed);
    assert!(report.contains("can happen on XFS. With its"), "{report}");
    let line = report
        .lines()
        .find(|it| it.starts_with("trellis "))
        .unwrap();
    let words = shlex::split(line).unwrap();
    let words: Vec<&str> = words[1..].iter().map(String::as_str).collect();
    assert!(
        line.contains("--in data --faults power-losses --seed 1 --"),
        "{line}"
    );
    trellis.call(&words).assert(1, &["settings is empty"]);
    crash_test(&trellis, &[], SYNCS_FILE).assert(1, &["can happen on ext4 and on XFS"]);
}

#[test]
fn the_script_finds_a_file_whose_name_is_not_text() {
    let Some(trellis) = project() else { return };
    let name = OsStr::from_bytes(b"data/a\x1b\xff%.txt");
    fs::write(trellis.path("").join(name), "old").unwrap();
    let printed = crash_test(&trellis, &[], "echo 1 > new && mv new a*");
    let folder = path_after(&trellis, &printed, "its report: ").with_file_name("");
    let run = || {
        let mut shell = Command::new("sh");
        let output = shell.arg("reproduce.sh").current_dir(&folder).output();
        output.unwrap().status.code()
    };
    assert_eq!(run(), Some(1));
    fs::remove_dir_all(folder.join("crashed")).unwrap();
    fs::rename(folder.join("before"), folder.join("crashed")).unwrap();
    assert_eq!(run(), Some(0));
}

#[test]
fn private_files_stay_out_of_a_report_unless_the_program_changes_them() {
    let Some(trellis) = project() else { return };
    for file in [".env", "secrets/database", ".aws/config", "mine", "token"] {
        trellis.write(&format!("data/{file}"), &format!("hidden-{file}"));
    }
    trellis.write("data/deploy", "-----BEGIN PRIVATE KEY-----\nhidden-deploy");
    trellis.write(
        "data/.git/config",
        "url = https://me:hidden-url@example.org/a",
    );
    trellis.write("data/hosts.yml", "oauth_token: hidden-0123456789");
    trellis.write("data/pom.xml", "<password>hidden-xml</password>");
    trellis.write("data/site.php", "define('DB_PASSWORD', 'hidden-php');");
    trellis.write("data/.config/other/settings", "hidden-other");
    trellis.write("data/.config/tool/notes", "public-notes");
    fs::set_permissions(trellis.path("data/mine"), Permissions::from_mode(0o600)).unwrap();
    let printed = crash_test(
        &trellis,
        &[],
        "echo 1 > settings; echo 2 > token; touch .git/new .config/tool/new",
    );
    printed.assert(1, &["may be private: token"]);
    let report = path_after(&trellis, &printed, "its report: ");
    let texts = texts_below(report.parent().unwrap());
    assert!(texts.contains("public-notes"), "{texts}");
    assert!(
        !texts.replace("hidden-token", "").contains("hidden-"),
        "{texts}"
    );
    let report = fs::read_to_string(report).unwrap();
    assert!(
        report
            .contains(".aws\n.config/other\n.env\n.git/config\ndeploy\nhosts.yml\nmine\npom.xml\nsecrets\nsite.php\n"),
        "{report}"
    );
}

#[test]
fn junit_has_a_test_case_for_each_fault() {
    let Some(trellis) = project() else { return };
    for (script, counts) in [
        (SAFE, r#"failures="0""#),
        (SYNCS_FILE, r#"<failure message="sh -c"#),
        ("false", r#"errors="3""#),
    ] {
        let printed = crash_test(&trellis, &[], script);
        let junit = fs::read_to_string(path_after(&trellis, &printed, "results for CI: ")).unwrap();
        assert!(
            junit.contains(counts) && !junit.contains("<skipped"),
            "{junit}"
        );
        assert_eq!(junit.matches("<testcase ").count(), 3, "{junit}");
        assert_eq!(
            junit.matches("<failure ").count(),
            usize::from(script == SYNCS_FILE)
        );
    }
}

#[test]
fn a_rust_test_gets_the_three_verdicts() {
    let Some(project) = project() else { return };
    let test = |script: &str| {
        CrashTest::new("sh")
            .args(["-c", script])
            .folder(project.path("data"))
            .out(project.path("results"))
    };
    // The function reads the state folder from the environment, so it runs in a child.
    if std::env::var_os("TRELLIS_STATE").is_none() {
        let name = std::thread::current().name().unwrap().to_owned();
        let mut child = Command::new(std::env::current_exe().unwrap());
        child
            .args(["--exact", &name])
            .env("TRELLIS_STATE", project.state());
        return Printed::from(child.output().unwrap()).assert(0, &["1 passed"]);
    }
    trellis::crash_test(&test(SAFE).check(CHECK)).unwrap();
    let atomic = [CrashFault::Kills, CrashFault::PowerLosses];
    trellis::crash_test(&test(SYNCS_FILE).faults(atomic)).unwrap();
    let failure = trellis::crash_test(&test(IN_PLACE)).unwrap_err();
    assert!(matches!(failure, CrashTestError::Failed(_)), "{failure}");
    assert!(format!("{failure:?}").contains("\n  resizes settings\n"));
    let weak = trellis::crash_test(&test(SAFE).check("true"));
    assert!(matches!(weak, Err(CrashTestError::NoVerdict(_))));
}
