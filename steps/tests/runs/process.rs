//! Starts the harness as a child process and reads its results.

use std::{
    env,
    ffi::OsString,
    fs,
    os::unix::process::ExitStatusExt as _,
    path::PathBuf,
    process::{Child, Stdio},
    thread,
    time::{Duration, Instant},
};

use roxmltree::Document;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::{FEATURES, signallable::signallable};

/// Far longer than any of these runs.
const WITHIN: Duration = Duration::from_mins(1);

/// A harness process and everything that it reads and writes.
pub(crate) struct Run {
    folder: TempDir,
    pub(crate) variables: Vec<(&'static str, OsString)>,
    /// A shell script that ends with `exec "$0" "$@"`, to set up limits or signals.
    pub(crate) script: Option<&'static str>,
}

pub(crate) struct Ended {
    pub(crate) code: Option<i32>,
    printed: String,
}

impl Run {
    pub(crate) fn of(feature: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder can be made");
        let features = folder.path().join("features");
        fs::create_dir(&features).expect("a folder can be made");
        fs::write(features.join("a.feature"), feature).expect("a file can be written");
        fs::write(folder.path().join("trellis.toml"), "").expect("a file can be written");
        Self {
            folder,
            variables: Vec::new(),
            script: None,
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn start(&self, arguments: &[&str]) -> Child {
        let program = env::current_exe().expect("this program is somewhere");
        let mut command = if let Some(script) = self.script {
            let mut shell = signallable("sh");
            shell.arg("-c").arg(script).arg(program);
            shell
        } else {
            signallable(program)
        };
        let output = fs::File::create(self.path("printed")).expect("a file can be made");
        command
            .args(arguments)
            .env(FEATURES, self.path("features"))
            .env("TRELLIS_OUT", self.path("out"))
            .env("TRELLIS_STATE", self.path("state"))
            .env_remove("CUCUMBER_FILTER_TAGS")
            .env_remove("TRELLIS_CONFIG")
            .env_remove("GITHUB_ACTIONS")
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(output.try_clone().expect("a file can be shared"))
            .stderr(output)
            .spawn()
            .expect("this program can be run")
    }

    pub(crate) fn ended(&self, mut child: Child) -> Ended {
        let status = child.wait().expect("it is our child");
        let printed = fs::read(self.path("printed")).expect("it has printed");
        Ended {
            code: status.code().or(status.signal().map(|signal| -signal)),
            printed: String::from_utf8_lossy(&printed).into_owned(),
        }
    }

    pub(crate) fn run(&self, arguments: &[&str]) -> Ended {
        self.ended(self.start(arguments))
    }

    pub(crate) fn read_result(&self, name: &str) -> String {
        let file = self.path("out/latest").join(name);
        fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
    }

    /// The results in `junit.xml`: of each test case the name, and the first element in it.
    pub(crate) fn results(&self) -> Vec<(String, String)> {
        let text = self.read_result("junit.xml");
        let document = Document::parse(&text).expect("the report is XML");
        let cases = document
            .descendants()
            .filter(|node| node.has_tag_name("testcase"));
        let result = |case: roxmltree::Node| {
            let first = case.first_element_child();
            let result = first.map_or("", |child| child.tag_name().name());
            let name = case.attribute("name").unwrap_or_default();
            (name.to_owned(), result.replace("system-out", "passed"))
        };
        let json: Value =
            serde_json::from_str(&self.read_result("cucumber.json")).expect("it is JSON");
        let results: Vec<_> = cases.map(result).collect();
        assert_eq!(
            json[0]["elements"].as_array().map(Vec::len),
            Some(results.len())
        );
        results
    }
}

/// Waits until `condition` holds.
pub(crate) fn until(what: &str, condition: impl Fn() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < WITHIN, "waited for {what}");
        thread::sleep(Duration::from_millis(5));
    }
}

impl Ended {
    #[track_caller]
    pub(crate) fn assert(&self, code: i32, expected: &[&str]) {
        assert_eq!(self.code, Some(code), "{}", self.printed);
        for expected in expected {
            assert!(
                self.printed.contains(expected),
                "{expected:?} is not in:\n{}",
                self.printed
            );
        }
    }
}

pub(crate) fn signal(child: &Child, signal: Signal) {
    let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
    kill_process(pid.expect("it has a pid"), signal).expect("it is our child");
}

pub(crate) fn pairs(results: &[(String, String)]) -> Vec<(&str, &str)> {
    results
        .iter()
        .map(|(name, result)| (name.as_str(), result.as_str()))
        .collect()
}
