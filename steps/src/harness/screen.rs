//! Output of the harness to a terminal or a log. All of it goes through one lock, so that results, notes and the status line do not overwrite each other. Secrets are masked here.

use std::{
    collections::HashMap,
    fmt,
    io::{self, IsTerminal, Write},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use trellis_bootstrap::Progress;

/// The most characters of the status line; it must not wrap, or it could not be erased.
const STATUS_CHARS_MAX: usize = 79;
/// How long a wait must take before a plain line reports it.
const FIRST_LINE_AFTER: Duration = Duration::from_secs(2);
/// How often a plain line reports the same wait again.
const NEXT_LINE_AFTER: Duration = Duration::from_secs(5);
/// A wait that was not reported for this long is over; the next report begins another one.
const EXPIRES_AFTER: Duration = Duration::from_secs(3);
/// Moves to the beginning of the line and erases it.
const ERASE_LINE: &[u8] = b"\r\x1b[2K";

/// Standard output and error of this process. Cheap to clone; clones are the same screen.
///
/// A closed output is not an error, because the run must still clean up.
#[derive(Clone)]
pub(crate) struct Screen(Arc<Mutex<State>>);

struct State {
    out: Box<dyn Write + Send>,
    err: Box<dyn Write + Send>,
    /// Whether there is a terminal to show a status line on.
    terminal: bool,
    /// The last line is a status line.
    status: bool,
    /// Something was printed since the last result, so that results must not erase lines above them.
    interleaved: bool,
}

impl Screen {
    /// The screen of this process.
    pub(crate) fn of_process() -> Self {
        let terminal = io::stderr().is_terminal();
        Self::new(Box::new(io::stdout()), Box::new(io::stderr()), terminal)
    }

    fn new(out: Box<dyn Write + Send>, err: Box<dyn Write + Send>, terminal: bool) -> Self {
        Self(Arc::new(Mutex::new(State {
            out,
            err,
            terminal,
            status: false,
            interleaved: false,
        })))
    }

    /// Prints lines to standard output, between results.
    pub(crate) fn line(&self, text: impl fmt::Display) {
        self.totals(masked(&text.to_string()));
    }

    /// The same without masking, for the last line, which programs read.
    pub(crate) fn totals(&self, text: impl fmt::Display) {
        let mut state = self.state();
        state.erase_status();
        state.interleaved = true;
        let _ = writeln!(state.out, "{text}");
        let _ = state.out.flush();
    }

    /// Prints lines to standard error.
    pub(crate) fn error_line(&self, text: impl fmt::Display) {
        let text = masked(&text.to_string());
        let mut state = self.state();
        state.erase_status();
        state.interleaved = true;
        let _ = writeln!(state.err, "{text}");
    }

    /// Replaces the status line; nothing is shown where there is no terminal.
    fn status(&self, text: &str) {
        let mut state = self.state();
        if !state.terminal {
            return;
        }
        state.erase_status();
        let line: String = masked(text)
            .chars()
            .map(|c| if c.is_control() { ' ' } else { c })
            .collect();
        let line: String = line.chars().take(STATUS_CHARS_MAX).collect();
        let _ = write!(state.err, "{line}");
        let _ = state.err.flush();
        state.status = true;
    }

    fn is_terminal(&self) -> bool {
        self.state().terminal
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn erase_status(&mut self) {
        if std::mem::take(&mut self.status) {
            let _ = self.err.write_all(ERASE_LINE);
            let _ = self.err.flush();
        }
    }
}

/// For cucumber's writer, which erases the line of a running step to print its result. It must not do so where other lines were printed in between.
impl Write for Screen {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut state = self.state();
        state.erase_status();
        if erases(bytes) {
            if !state.interleaved {
                let _ = state.out.write_all(bytes);
            }
        } else if !bytes.is_empty() {
            // Cucumber writes each message in one call.
            let text = masked(&String::from_utf8_lossy(bytes));
            let _ = state.out.write_all(text.as_bytes());
            state.interleaved = false;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let _ = self.state().out.flush();
        Ok(())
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
        shown.extend([introducer, color, &readable::masked(rest)]);
    }
    shown
}

/// Whether cucumber moves up or erases a line with these bytes.
fn erases(bytes: &[u8]) -> bool {
    let up = bytes
        .strip_prefix(b"\x1b[")
        .and_then(|rest| rest.strip_suffix(b"A"));
    bytes == ERASE_LINE || up.is_some_and(|count| count.iter().all(u8::is_ascii_digit))
}

/// Shows waits: in the status line on a terminal, in occasional plain lines elsewhere.
pub(crate) struct Console {
    screen: Screen,
    waits: Mutex<HashMap<String, Wait>>,
}

#[derive(Clone, Copy)]
struct Wait {
    next_line_at: Instant,
    reported_at: Instant,
}

impl Console {
    pub(crate) fn new(screen: Screen) -> Self {
        Self {
            screen,
            waits: Mutex::default(),
        }
    }

    /// Whether it is time for a plain line about `goal`.
    fn is_due(&self, goal: &str, now: Instant) -> bool {
        let mut waits = self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        waits.retain(|_, wait| now.duration_since(wait.reported_at) < EXPIRES_AFTER);
        let new = Wait {
            next_line_at: now + FIRST_LINE_AFTER,
            reported_at: now,
        };
        let wait = waits.entry(goal.to_owned()).or_insert(new);
        wait.reported_at = now;
        let due = now >= wait.next_line_at;
        if due {
            wait.next_line_at = now + NEXT_LINE_AFTER;
        }
        due
    }
}

impl Progress for Console {
    fn waiting(&self, goal: &str, seen: &dyn fmt::Display, left: Duration) {
        let seconds = left.as_secs();
        // Nodes choose a part of the text.
        let seen = seen.to_string();
        let seen = readable::text(&seen);
        if self.screen.is_terminal() {
            let seen = seen.lines().next().unwrap_or_default();
            self.screen
                .status(&format!("{seconds:>3}s left for {goal}; last seen: {seen}"));
        } else if self.is_due(goal, Instant::now()) {
            let seen = seen.replace('\n', "\n    ");
            self.screen.error_line(format_args!(
                "  waiting for {goal}, {seconds}s left; last seen: {seen}"
            ));
        }
    }

    fn note(&self, text: &str) {
        self.screen.line(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Default)]
    struct Output(Arc<Mutex<Vec<u8>>>);

    impl Write for Output {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A screen whose both streams are one terminal, or one file.
    fn screen(terminal: bool) -> (Screen, impl Fn() -> String) {
        let output = Output::default();
        let screen = Screen::new(Box::new(output.clone()), Box::new(output.clone()), terminal);
        (screen, move || {
            String::from_utf8(output.0.lock().unwrap().clone()).unwrap()
        })
    }

    #[test]
    fn the_status_line_is_erased_before_anything_else() {
        let (screen, text) = screen(true);
        screen.status("waiting");
        screen.status("still\nwaiting");
        screen.line("result");
        assert_eq!(text(), "waiting\r\x1b[2Kstill waiting\r\x1b[2Kresult\n");
    }

    #[test]
    fn a_result_replaces_its_step_only_without_output_in_between() {
        let (mut screen, text) = screen(true);
        screen.write_all(b"step\n").unwrap();
        screen.write_all(b"\x1b[1A").unwrap();
        screen.write_all(ERASE_LINE).unwrap();
        screen.write_all(b"step passed\n").unwrap();
        screen.line("a note");
        screen.write_all(b"\x1b[1A").unwrap();
        screen.write_all(ERASE_LINE).unwrap();
        screen.write_all(b"next\n").unwrap();
        assert_eq!(text(), "step\n\x1b[1A\r\x1b[2Kstep passed\na note\nnext\n");
    }

    #[test]
    fn a_secret_is_masked_before_the_status_line_is_cut_and_not_in_colors() {
        readable::conceal("38;5;208");
        let (mut screen, text) = screen(true);
        screen.write_all(b"\x1b[38;5;208m38;5;208\x1b[0m").unwrap();
        let start = "x".repeat(STATUS_CHARS_MAX - 3);
        screen.status(&format!("{start}38;5;208"));
        assert_eq!(text(), format!("\x1b[38;5;208m***\x1b[0m{start}***"));
    }

    #[test]
    fn progress_lines_are_rate_limited() {
        let (screen, text) = screen(false);
        let console = Console::new(screen);
        console.waiting("a leader", &"none", Duration::from_secs(9));
        assert_eq!(text(), "");
        let begun = Instant::now() + Duration::from_mins(1);
        let due: Vec<bool> = (0..9)
            .map(|s| console.is_due("x", begun + Duration::from_secs(s)))
            .collect();
        assert_eq!(
            due,
            [false, false, true, false, false, false, false, true, false]
        );
        assert!(
            !console.is_due("x", begun + Duration::from_secs(30)),
            "that is another wait"
        );
    }
}
