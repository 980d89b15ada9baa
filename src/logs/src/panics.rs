//! Patterns for panics in the logs of common languages.

use std::sync::LazyLock;

use regex::Regex;

/// Joined into one expression, so that a log is searched once. `^` matches the beginning of a line.
const PANICS: &[&str] = &[
    // Rust, see `std::panic::set_hook`; newer versions include the thread id.
    r"thread '[^'\n]*' (?:\(\d+\) )?panicked at",
    r"^fatal runtime error: ",
    // Go, and panics that `net/http` recovers.
    r"^panic: ",
    r"^fatal error: ",
    r"http: panic serving ",
    // Java and Python. Python prints a traceback for a caught exception too, so that alone is no panic.
    r"^Exception in thread ",
    r"^java\.lang\.OutOfMemoryError",
    r"A fatal error has been detected by the Java Runtime Environment",
    // C and C++: the standard library, glibc and the sanitizers.
    r"terminate called (?:after throwing|without an active|recursively)",
    r"^libc\+\+abi[^ ]*: ",
    r": Assertion [`'].*' failed\.",
    r"^(?:double free or corruption|free\(\): |malloc\(\): |munmap_chunk\(\): |corrupted size vs\. prev_size)",
    r"\*\*\* stack smashing detected \*\*\*",
    r"^==\d+==ERROR: \w+Sanitizer",
    r"pure virtual method called",
    // Python, and an exception that has ended a process of `multiprocessing`.
    r"^Process \w+-[\d:]+:$",
    r"^Fatal Python error: ",
];

/// Matches a panic in a text of several lines.
pub(crate) static PANIC: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(&format!("(?m){}", PANICS.join("|"))).expect("the expressions are valid")
});

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panics_of_common_languages_are_found() {
        for line in [
            "thread 'main' panicked at src/main.rs:4:5:",
            "thread '<unnamed>' (4711) panicked at src/lib.rs:9:1:",
            r#"{"level":"error","message":"thread 'tokio-runtime-worker' panicked at 'boom'"}"#,
            "panic: runtime error: index out of range [3] with length 3",
            "fatal error: all goroutines are asleep - deadlock!",
            "2024/05/01 10:00:00 http: panic serving 127.0.0.1:5000: boom",
            r#"Exception in thread "main" java.lang.IllegalStateException: boom"#,
            "terminate called after throwing an instance of 'std::bad_alloc'",
            "node: block.c:12: connect: Assertion `height > 0' failed.",
            "free(): invalid pointer",
            "Exception in thread Thread-1 (work):",
            "Process ForkProcess-2:",
        ] {
            assert!(PANIC.is_match(line), "{line}");
        }
    }

    #[test]
    fn other_lines_are_not_panics() {
        for line in [
            "WARN retrying after error: connection refused",
            "the last run ended with panic: see the manual",
            "INFO panicked peers are banned",
            "ERROR cannot bind",
            "assertion checks are enabled",
            "Traceback (most recent call last):",
        ] {
            assert!(!PANIC.is_match(line), "{line}");
        }
    }
}
