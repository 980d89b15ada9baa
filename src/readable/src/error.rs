//! Prints errors with their causes, and with advice for "too many open files".

use std::{any::Any, error::Error, io};

use rustix::{
    io::Errno,
    process::{Resource, getrlimit},
};

/// Prints an error and its causes in one line.
pub fn in_one_line(error: &(dyn Error + 'static)) -> String {
    with_causes(error, ": ")
}

/// Prints an error and its causes, with `separator` before each cause.
///
/// Omits a cause that its parent already repeats. Escapes control characters like [`text`](crate::text()).
pub fn with_causes(error: &(dyn Error + 'static), separator: &str) -> String {
    let mut shown = message(error);
    let mut cause = error.source();
    while let Some(error) = cause {
        let line = message(error);
        if !shown.ends_with(&line) {
            shown.push_str(separator);
            shown.push_str(&line);
        }
        cause = error.source();
    }
    crate::text(&shown).into_owned()
}

/// The message of a panic that was caught.
pub fn panic_text(panic: &(dyn Any + Send)) -> &str {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    let literal = panic.downcast_ref::<&str>().copied();
    formatted.or(literal).unwrap_or("a panic without a message")
}

/// The message of one error, without its causes.
fn message(error: &(dyn Error + 'static)) -> String {
    let text = without_address(error.to_string());
    match error_number(error) {
        Some(Errno::MFILE) => format!(
            "{text}; this process may open {} files: raise its hard limit (`ulimit -Hn`, `LimitNOFILE` of a service, `--ulimit nofile` of a container), or run fewer scenarios at a time",
            open_files_max()
        ),
        Some(Errno::NFILE) => format!(
            "{text}; the limit of the whole machine is reached: raise fs.file-max with sysctl, or stop processes with many open files"
        ),
        _ => text,
    }
}

/// Removes the address from messages of the HTTP client, because it may contain a key: `error sending request for url (https://host/KEY)`.
fn without_address(mut text: String) -> String {
    const PREFIX: &str = " for url (";
    while let Some(begin) = text.find(PREFIX) {
        // An address may contain parentheses, but no spaces.
        let start = begin + PREFIX.len();
        let address = text[start..].split(' ').next().unwrap_or_default();
        let end = start + address.rfind(')').map_or(address.len(), |at| at + 1);
        text.replace_range(begin..end, "");
    }
    text
}

/// The OS error number, also of an `io::Error` inside of an `io::Error`, which `source` does not return.
fn error_number(error: &(dyn Error + 'static)) -> Option<Errno> {
    if let Some(number) = error.downcast_ref::<Errno>() {
        return Some(*number);
    }
    let error: &io::Error = error.downcast_ref()?;
    match error.get_ref() {
        Some(inner) => error_number(inner),
        None => Errno::from_io_error(error),
    }
}

fn open_files_max() -> String {
    let limit = getrlimit(Resource::Nofile).current;
    limit.map_or_else(
        || "an unlimited number of".to_owned(),
        |limit| limit.to_string(),
    )
}

#[cfg(test)]
mod tests {
    use std::fmt;

    use super::*;

    #[derive(Debug)]
    struct Outer<E>(&'static str, E);

    impl<E> fmt::Display for Outer<E> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(self.0)
        }
    }

    impl<E: Error + 'static> Error for Outer<E> {
        fn source(&self) -> Option<&(dyn Error + 'static)> {
            Some(&self.1)
        }
    }

    #[test]
    fn each_cause_is_shown_once_and_escaped() {
        let root = io::Error::other("the node says \u{1b}]0;x");
        let error = Outer("cannot ask A", Outer("no connection", root));
        assert_eq!(
            in_one_line(&error),
            "cannot ask A: no connection: the node says \\u{1b}]0;x"
        );
        let wrapper = Outer("refused: not now", io::Error::other("not now"));
        assert_eq!(in_one_line(&wrapper), "refused: not now");
    }

    #[test]
    fn addresses_in_errors_of_the_http_client_are_removed() {
        let error = io::Error::other("error sending request for url (http://h/KEY?k=KEY)");
        assert_eq!(in_one_line(&error), "error sending request");
        let error = Outer("cut for url (http://h/KEY", error);
        assert_eq!(in_one_line(&error), "cut: error sending request");
    }

    #[test]
    fn an_address_with_parentheses_is_removed_completely() {
        let error = io::Error::other("failed for url (http://h/a(1)/KEY): reset (os error 104)");
        assert_eq!(in_one_line(&error), "failed: reset (os error 104)");
    }

    #[test]
    fn too_many_open_files_shows_the_limit_and_advice() {
        let limit = open_files_max();
        let plain = || io::Error::from(Errno::MFILE);
        for error in [
            plain(),
            io::Error::other(plain()),
            io::Error::other(Errno::MFILE),
        ] {
            let shown = in_one_line(&Outer("cannot connect", error));
            assert!(shown.contains("Too many open files"), "{shown}");
            assert!(
                shown.contains(&format!("may open {limit} files")),
                "{shown}"
            );
            assert!(shown.contains("ulimit -Hn"), "{shown}");
        }
        let shown = in_one_line(&io::Error::from(Errno::NFILE));
        assert!(shown.contains("fs.file-max"), "{shown}");
    }
}
