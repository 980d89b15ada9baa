//! Panics and alarms in logs.

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
};

use regex::Regex;
use trellis_logs::ALARMS_MAX;

use super::*;

struct TestLog {
    home: tempfile::TempDir,
    logs: NodeLogs,
}

impl TestLog {
    fn new(alarms: LogAlarms) -> Self {
        let home = tempfile::tempdir().unwrap();
        let logs = NodeLogs::new(home.path().to_owned(), alarms, None);
        Self { home, logs }
    }

    fn path(&self) -> PathBuf {
        log_file(self.home.path(), &node())
    }

    fn write(&self, text: &[u8]) {
        fs::create_dir_all(self.path().parent().unwrap()).unwrap();
        let mut file = OpenOptions::new()
            .append(true)
            .create(true)
            .open(self.path())
            .unwrap();
        file.write_all(text).unwrap();
        self.logs.read_all(false);
    }

    fn digest(&self) -> LogDigest {
        self.logs.digests().remove(&node()).unwrap()
    }
}

fn node() -> NodeName {
    "NODE_1".parse().unwrap()
}

#[track_caller]
fn check(log: &str, alarms: &[&[&str]]) {
    // The result must not depend on how the lines are written.
    let slowly = TestLog::new(LogAlarms::default());
    log.as_bytes()
        .iter()
        .for_each(|byte| slowly.write(&[*byte]));
    let at_once = TestLog::new(LogAlarms::default());
    at_once.write(log.as_bytes());
    for log in [slowly, at_once] {
        log.logs.read_all(true);
        assert_eq!(log.digest().alarms, alarms);
    }
}

#[test]
fn a_panic_includes_the_lines_that_belong_to_it() {
    check(
        "up\nthread 'main' panicked at src/main.rs:1:2:\nno quorum\nstack backtrace:\n  0: x\n",
        &[&["thread 'main' panicked at src/main.rs:1:2:", "no quorum"]],
    );
    let thread = [
        "Exception in thread Thread-1:",
        TRACEBACK,
        "  f()",
        "ValueError: x",
    ];
    check(&format!("{}\nbye", thread.join("\n")), &[&thread]);
    check(
        "panic: boom\n\ngoroutine 1 [running]:\n",
        &[&["panic: boom"]],
    );
    check("panic: cut off", &[&["panic: cut off"]]);
}

const TRACEBACK: &str = "Traceback (most recent call last):";
const BROKEN_PIPE: &str = "BrokenPipeError: [Errno 32] Broken pipe";

#[test]
fn a_traceback_alone_is_no_panic() {
    check(
        &format!("ERROR:root:retry\n{TRACEBACK}\n f\nKeyError: 1\n"),
        &[],
    );
}

#[test]
fn an_application_can_declare_any_traceback_an_alarm() {
    for (pattern, indent) in [("Traceback", "\t"), ("Traceback", ""), ("BrokenPipe", "")] {
        let log = TestLog::new(LogAlarms {
            fails: vec![Regex::new(pattern).unwrap()],
            allows: Vec::new(),
        });
        log.write(format!("{indent}{TRACEBACK}\n{indent}{BROKEN_PIPE}\n").as_bytes());
        assert_eq!(log.digest().alarms.len(), 1, "{pattern}");
    }
}

#[test]
fn an_earlier_error_does_not_hide_a_panic() {
    let log = TestLog::new(LogAlarms::default());
    log.write(b"WARN error: retrying\nERROR early\n");
    log.write(b"ERROR again\nthread 'x' panicked at a.rs:1:1:\nboom\nERROR late\n");
    let digest = log.digest();
    assert_eq!(
        digest.alarms,
        [["thread 'x' panicked at a.rs:1:1:", "boom"]]
    );
    assert_eq!(digest.first_error.as_deref(), Some("ERROR early"));
    assert_eq!(digest.last_line.as_deref(), Some("ERROR late"));
}

#[test]
fn an_application_can_add_alarms_and_allow_lines() {
    let regex = |text: &str| vec![Regex::new(text).unwrap()];
    let log = TestLog::new(LogAlarms {
        fails: regex("(?i)corrupt"),
        allows: regex("^panic: on purpose"),
    });
    log.write(b"panic: on purpose\n\nblock 7 is \x1b[31mcorrupt\x1b[0m\n");
    assert_eq!(log.digest().alarms, [["block 7 is corrupt"]]);
}

#[test]
fn alarms_in_a_replaced_log_do_not_count() {
    let log = TestLog::new(LogAlarms::default());
    log.write(b"panic: address already in use\n\n");
    assert_eq!(log.digest().alarms.len(), 1);
    fs::remove_file(log.path()).unwrap();
    log.write(b"up on another port, and running well since then\n");
    assert_eq!(log.digest().alarms.len(), 0);
}

#[test]
fn a_truncated_log_keeps_its_alarms_and_is_marked() {
    let log = TestLog::new(LogAlarms::default());
    log.write(b"panic: first\n\n");
    File::create(log.path()).unwrap();
    log.write(b"panic: second, and longer\n\n");
    log.write(b"up\n");
    assert_eq!(
        log.digest().alarms,
        [["panic: first"], ["panic: second, and longer"]]
    );
    assert_eq!(
        fs::read_to_string(log.path()).unwrap(),
        "panic: second, and longer\n\n--- 14 bytes left out ---\nup\n"
    );
}

#[test]
fn an_alarm_in_a_removed_log_is_found() {
    let log = TestLog::new(LogAlarms::default());
    log.write(b"up\n");
    let mut output = OpenOptions::new().append(true).open(log.path()).unwrap();
    fs::remove_file(log.path()).unwrap();
    output.write_all(b"panic: unseen\n").unwrap();
    log.logs.read_all(true);
    assert_eq!(log.digest().alarms, [["panic: unseen"]]);
}

#[test]
fn an_unreadable_log_is_reported() {
    let log = TestLog::new(LogAlarms::default());
    fs::create_dir_all(log.path()).unwrap();
    log.logs.read_all(true);
    assert!(log.digest().unreadable.is_some());
}

#[test]
fn anchors_in_an_alarm_pattern_match_each_line() {
    let log = TestLog::new(LogAlarms {
        fails: vec![Regex::new("^FATAL|corrupt$").unwrap()],
        allows: Vec::new(),
    });
    log.write(b"up\n\x1b[31mFATAL\x1b[0m no quorum\nnot FATAL\nblock is corrupt\r\nbye\n");
    assert_eq!(
        log.digest().alarms,
        [["FATAL no quorum"], ["block is corrupt"]]
    );
}

#[tokio::test]
async fn many_allowed_alarms_do_not_hide_a_later_one() {
    let log = TestLog::new(LogAlarms::default());
    log.write("panic: x\non purpose\n".repeat(ALARMS_MAX * 2).as_bytes());
    log.write(b"panic: x\nunexpected\n");
    let journal = Journal::default();
    journal.allow_alarm("on purpose");
    log.logs.report(&journal).await;
    let lines = ["panic: x", "unexpected"].map(str::to_owned);
    assert_eq!(journal.incidents(), [alarm(&node(), &lines)]);
}

#[tokio::test]
async fn a_panic_of_the_log_reader_is_an_incident() {
    let (log, journal) = (TestLog::new(LogAlarms::default()), Journal::default());
    log.logs.blocking(|_| panic!("a bug")).await;
    log.logs.report(&journal).await;
    assert!(journal.incidents()[0].to_string().contains("a bug"));
}
