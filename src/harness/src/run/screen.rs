//! Output of the harness to a terminal or a log. All of it goes through one lock, so that results, notes and the status lines do not overwrite each other. Secrets are masked here.

use std::{
    env, fmt,
    io::{self, Write},
    sync::Arc,
};

use console::{Term, truncate_str};
use parking_lot::Mutex;
use readable::masked_own;
use trellis_report::fit_tables;

/// The rows and columns of the terminal, if the output is one.
type Size = fn() -> Option<(u16, u16)>;

/// Standard output and error of this process. Cheap to clone; clones are the same screen.
///
/// A closed output is not an error, because the run must still clean up.
#[derive(Clone)]
pub(crate) struct Screen(Arc<Mutex<State>>);

struct State {
    out: Box<dyn Write + Send>,
    err: Box<dyn Write + Send>,
    size: Size,
    /// Whether the terminal has both streams, and can erase lines.
    is_live: bool,
    /// The number of status lines below the results.
    status_lines: usize,
}

impl Screen {
    /// The screen of this process.
    pub(crate) fn of_process() -> Self {
        let is_dumb = env::var_os("TERM").is_some_and(|term| term == "dumb");
        let is_live = Term::stdout().is_term() && Term::stderr().is_term() && !is_dumb;
        let (out, err) = (Box::new(io::stdout()), Box::new(io::stderr()));
        Self::new(out, err, || Term::stdout().size_checked(), is_live)
    }

    /// A screen that shows nothing.
    pub(super) fn silent() -> Self {
        Self::new(Box::new(io::sink()), Box::new(io::sink()), || None, false)
    }

    fn new(
        out: Box<dyn Write + Send>,
        err: Box<dyn Write + Send>,
        size: Size,
        is_live: bool,
    ) -> Self {
        Self(Arc::new(Mutex::new(State {
            out,
            err,
            size,
            is_live,
            status_lines: 0,
        })))
    }

    /// Prints lines to standard output. On a terminal, tables among them are made to fit.
    pub(crate) fn line(&self, text: impl fmt::Display) {
        let text = masked(&text.to_string());
        match self.width() {
            Some(width) => self.totals(fit_tables(&text, width)),
            None => self.totals(text),
        }
    }

    /// Prints lines that programs read, unchanged and without masking.
    pub(crate) fn totals(&self, text: impl fmt::Display) {
        let mut state = self.0.lock();
        state.erase_status();
        let _ = writeln!(state.out, "{text}");
        let _ = state.out.flush();
    }

    /// Prints lines to standard error.
    pub(crate) fn error_line(&self, text: impl fmt::Display) {
        let text = masked(&text.to_string());
        let mut state = self.0.lock();
        state.erase_status();
        let _ = writeln!(state.err, "{text}");
    }

    /// Replaces the status lines, which the next output erases. They are cut to the terminal, since wrapped or scrolled lines could not be erased.
    pub(crate) fn status(&self, lines: &[String]) {
        let mut state = self.0.lock();
        if !state.is_live {
            return;
        }
        let (rows, columns) = (state.size)().unwrap_or((24, 80));
        let cut = |line: &String| {
            let line = masked(line).replace(char::is_control, " ");
            truncate_str(&line, usize::from(columns).saturating_sub(1), "..").into_owned()
        };
        let lines: Vec<String> = lines.iter().take(usize::from(rows) / 2).map(cut).collect();
        // One write, so that the terminal does not flicker.
        let text = state.take_erasure() + &lines.join("\n");
        let _ = state.err.write_all(text.as_bytes());
        let _ = state.err.flush();
        state.status_lines = lines.len();
    }

    /// Whether it shows status lines.
    pub(crate) fn is_live(&self) -> bool {
        self.0.lock().is_live
    }

    /// The columns of the terminal, if standard output is one.
    pub(crate) fn width(&self) -> Option<usize> {
        let size = self.0.lock().size;
        size().map(|(_, columns)| columns.into())
    }
}

impl State {
    fn erase_status(&mut self) {
        let erasure = self.take_erasure();
        if !erasure.is_empty() {
            let _ = self.err.write_all(erasure.as_bytes());
            let _ = self.err.flush();
        }
    }

    /// The codes that move to the beginning of the status lines and erase them.
    fn take_erasure(&mut self) -> String {
        match std::mem::take(&mut self.status_lines) {
            0 => String::new(),
            1 => "\r\x1b[J".to_owned(),
            lines => format!("\r\x1b[{}A\x1b[J", lines - 1),
        }
    }
}

/// `text` without secrets. Its colors stay, although a secret such as `1` occurs in their codes.
fn masked(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for (index, part) in text.split("\x1b[").enumerate() {
        let is_code = |code: &str| code.bytes().all(|it| it.is_ascii_digit() || it == b';');
        let color = part
            .find('m')
            .filter(|end| index > 0 && is_code(&part[..*end]));
        let (color, rest) = part.split_at(color.map_or(0, |end| end + 1));
        let introducer = if index > 0 { "\x1b[" } else { "" };
        shown.extend([introducer, color, &masked_own(rest)]);
    }
    readable::without_workflow_commands(&shown).into_owned()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    #[derive(Clone, Default)]
    struct Output(Arc<Mutex<Vec<u8>>>);

    impl Write for Output {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A screen whose both streams are one terminal of 6 rows and 60 columns, or one file.
    pub(crate) fn screen(is_live: bool) -> (Screen, impl Fn() -> String) {
        let output = Output::default();
        let size: Size = if is_live { || Some((6, 60)) } else { || None };
        let (out, err) = (Box::new(output.clone()), Box::new(output.clone()));
        (Screen::new(out, err, size, is_live), move || {
            String::from_utf8(output.0.lock().clone()).unwrap()
        })
    }

    #[test]
    fn status_lines_fit_the_terminal_and_are_erased_before_anything_else() {
        let (screen, text) = screen(true);
        screen.status(&["waiting".into()]);
        screen.status(&["a\nb", "c", "d", "no room"].map(String::from));
        screen.line("result");
        assert_eq!(text(), "waiting\r\x1b[Ja b\nc\nd\r\x1b[2A\x1b[Jresult\n");
    }

    #[test]
    fn a_secret_is_masked_before_a_status_line_is_cut_and_not_in_colors() {
        readable::conceal("38;5;208");
        let (screen, text) = screen(true);
        screen.line("\x1b[38;5;208m38;5;208\x1b[0m");
        let start = "x".repeat(54);
        screen.status(&[format!("{start}38;5;208 and more")]);
        assert_eq!(text(), format!("\x1b[38;5;208m***\x1b[0m\n{start}***.."));
    }
}
