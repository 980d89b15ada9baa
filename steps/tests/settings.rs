//! Settings of a real harness process. Without arguments this program is the test, with `--config` the harness.

use std::{
    env, fs,
    process::{Command, ExitCode},
};

use trellis_harness::Harness;

// The phrases register themselves.
use trellis_steps as _;

fn main() -> ExitCode {
    if env::args_os().any(|argument| argument == "--config") {
        return Harness::new(env::temp_dir()).main();
    }
    a_wrong_file_ends_the_run_with_exit_code_2();
    the_command_line_wins_over_the_environment_and_that_over_the_file();
    a_wrong_variable_is_named();
    println!("3 passed");
    ExitCode::SUCCESS
}

/// Runs a harness without backends, and gives its exit code and errors.
fn run(file: &str, variable: (&str, &str), options: &[&str]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().expect("a folder can be made");
    let path = folder.path().join("trellis.toml");
    fs::write(&path, file).expect("a file can be written");
    let output = Command::new(env::current_exe().expect("this program has a path"))
        .arg("--config")
        .arg(&path)
        .args(options)
        .env(variable.0, variable.1)
        .output()
        .expect("this program can be run");
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.status.code(), errors)
}

fn a_wrong_file_ends_the_run_with_exit_code_2() {
    let (code, errors) = run("[run]\nnodse = 3\n", ("TRELLIS_NODES", ""), &[]);
    assert_eq!(code, Some(2), "{errors}");
    for part in [
        "unknown key run.nodse",
        "trellis.toml:2:1",
        "did you mean nodes?",
        "nothing was started",
    ] {
        assert!(errors.contains(part), "{part:?} is not in:\n{errors}");
    }
}

fn the_command_line_wins_over_the_environment_and_that_over_the_file() {
    let file = "[run]\non = \"by-file\"\n";
    for (variable, options, winner) in [
        ("", &[][..], "by-file"),
        ("by-variable", &[], "by-variable"),
        ("by-variable", &["--on=by-option"], "by-option"),
    ] {
        let (_, errors) = run(file, ("TRELLIS_ON", variable), options);
        let expected = format!("unknown backend {winner:?}");
        assert!(errors.contains(&expected), "{expected}:\n{errors}");
    }
}

fn a_wrong_variable_is_named() {
    let (code, errors) = run("", ("TRELLIS_NODES", "many"), &[]);
    assert_eq!(code, Some(2), "{errors}");
    assert!(errors.contains("TRELLIS_NODES"), "{errors}");
}
