//! Logs in common formats, each with one cause.

use super::report;

#[test]
fn the_cause_comes_first_in_each_format() {
    for log in [
        "ERROR harmless\n*FATAL cause\n*",
        "ERROR harmless\n*[ERROR] cause\n[ERROR] Aborting\n*",
        "FATAL of an earlier start\n--- start 2 ---\n*cause",
        "*{\"level\":\"fatal\",\"msg\":\"cause\"}\n{\"level\":\"info\",\"msg\":\"FATAL\"}\n*",
        "*{\"s\":\"F\",\"msg\":\"cause\"}\n*",
        "*ts=1 level=error msg=cause\n*",
        "*F0102 03:04:05 main.go:1] cause\nI0102 03:04:05 main.go:2] failed to flush\n*",
        "*nginx: [emerg] cause\n*",
        "*\x1b[31merror\x1b[0m: cause\n*",
        "*cannot open cause\n*",
        "*[1] LOG:  unrecognized cause\n[1] FATAL:  the file has errors\n*",
        "cause\nUsage: server\n  --level INFO\n  --quiet only FATAL lines\n*",
        "usage: server\n  [-h]\nserver: error: cause",
        "Exception in thread \"main\" A\n\tat a\nCaused by: B\n\tat b\nCaused by: cause\n\tat c\n*",
        "ERROR exiting\njava.io.EOFException: cause\n\tat a\n*",
        "Error: no start\n\nCaused by:\n    0: no file\n    1: cause\n*",
        "Traceback (most\n  File\nKeyError: cause\n\nDuring handling of the above exception\n\nTraceback (most\n  File\nOSError\n*",
    ] {
        let lines = report(
            log.replace('*', &"INFO a part\n".repeat(40)).as_bytes(),
            &[],
        );
        assert!(lines[0].contains("cause"), "{log}: {lines:?}");
    }
}

#[test]
fn a_log_file_counts_if_it_tells_as_much_as_the_output() {
    for (output, file, first) in [
        ("", "one\ntwo", "a.log: two"),
        (
            "ERROR see a.log",
            "ERROR cause\nINFO end",
            "a.log: ERROR cause",
        ),
        ("FATAL cause", "ERROR harmless", "FATAL cause"),
        ("cause", "INFO end", "cause"),
    ] {
        assert_eq!(
            report(output.as_bytes(), &[("a.log".to_owned(), file.into())])[0],
            first
        );
    }
}
