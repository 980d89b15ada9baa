//! Shows the scenarios that run: each one's lines together, and their live status.
//!
//! A scenario is printed when it ends. One that runs alone is printed as it goes, and others then wait for its end.

use std::{
    collections::VecDeque,
    iter, mem,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use trellis_report::Totals;

use super::screen::Screen;
use crate::run::attempt::AttemptKey;

/// How often the status is renewed.
pub(super) const STATUS_EVERY: Duration = Duration::from_millis(250);
/// How long a log may stay silent before it lists the scenarios that run.
const SILENT_FOR: Duration = Duration::from_secs(30);
/// How long a wait must take before a log reports it.
const FIRST_LINE_AFTER: Duration = Duration::from_secs(2);
/// How often a log reports the same wait again.
const NEXT_LINE_AFTER: Duration = Duration::from_secs(5);
/// A wait that was not reported for this long is over.
const EXPIRES_AFTER: Duration = Duration::from_secs(2);
/// The most messages of a scenario that wait to be printed.
const HELD_MAX: usize = 10_000;

/// The scenarios that run, and the screen that they share.
pub(crate) struct Board {
    screen: Screen,
    state: Mutex<State>,
}

struct State {
    began: Instant,
    /// In the order of their start.
    running: Vec<Entry>,
    /// Scenarios that ended while another one was being printed.
    ended: VecDeque<Entry>,
    /// The headings of the feature and the rule of the last printed scenario.
    headings: Vec<String>,
    printed_at: Instant,
    /// The attempts that have ended, and those of them that failed.
    attempts: (usize, usize),
    /// The attempts that wait for their turn, or for room in the node budget.
    queued: usize,
}

struct Entry {
    key: AttemptKey,
    /// Those of its feature and rule.
    headings: Vec<String>,
    held: Vec<String>,
    dropped: usize,
    /// Whether it is printed as it goes.
    is_shown: bool,
    began: Instant,
    step: String,
    waits: Vec<Wait>,
}

struct Wait {
    goal: String,
    /// The goal, the time left and the first line of the last state.
    status: String,
    reported_at: Instant,
    next_line_at: Instant,
}

impl Board {
    pub(crate) fn new(screen: Screen) -> Self {
        let now = Instant::now();
        let state = State {
            began: now,
            running: Vec::new(),
            ended: VecDeque::new(),
            headings: Vec::new(),
            printed_at: now,
            attempts: (0, 0),
            queued: 0,
        };
        Self {
            screen,
            state: Mutex::new(state),
        }
    }

    pub(super) fn width(&self) -> Option<usize> {
        self.screen.width()
    }

    /// Counts an attempt as queued during `wait`.
    pub(super) async fn queued<T>(&self, wait: impl Future<Output = T>) -> T {
        self.state.lock().queued += 1;
        let result = wait.await;
        self.state.lock().queued -= 1;
        result
    }

    /// Begins an attempt with its own heading, below those of its feature and rule.
    pub(super) fn begin(&self, key: AttemptKey, headings: Vec<String>, heading: String) {
        self.state.lock().running.push(Entry {
            key,
            headings,
            held: vec![heading],
            dropped: 0,
            is_shown: false,
            began: Instant::now(),
            step: String::new(),
            waits: Vec::new(),
        });
    }

    /// Sets what an attempt does now.
    pub(super) fn set_step(&self, key: &AttemptKey, step: String) {
        if let Some(entry) = self.state.lock().entry(key) {
            entry.step = step;
            entry.waits.clear();
        }
    }

    /// Adds lines to an attempt.
    pub(super) fn add(&self, key: &AttemptKey, text: String) {
        let mut state = self.state.lock();
        let is_shown = state.show(key, &self.screen);
        match state.entry(key).filter(|_| !is_shown) {
            Some(entry) if entry.held.len() < HELD_MAX => entry.held.push(text),
            Some(entry) => entry.dropped += 1,
            None => self.screen.line(text),
        }
    }

    /// Notes that an attempt waits. Without status lines, a long wait is reported in the lines of an attempt that runs alone.
    pub(super) fn waiting(&self, key: &AttemptKey, wait: (&str, &str, Duration), now: Instant) {
        let (goal, seen, left) = (wait.0, wait.1, wait.2.as_secs());
        let mut state = self.state.lock();
        let Some(entry) = state.entry(key) else {
            return;
        };
        let waits = &mut entry.waits;
        waits.retain(|wait| now.duration_since(wait.reported_at) < EXPIRES_AFTER);
        let known = waits.iter().position(|wait| wait.goal == goal);
        let due = known.map_or(now + FIRST_LINE_AFTER, |it| waits.remove(it).next_line_at);
        let text = |seen: &str| format!("waiting for {goal}, {left}s left; last seen: {seen}");
        waits.push(Wait {
            goal: goal.to_owned(),
            status: text(seen.trim_start().lines().next().unwrap_or_default()),
            reported_at: now,
            next_line_at: if now < due {
                due
            } else {
                now + NEXT_LINE_AFTER
            },
        });
        if now >= due && !self.screen.is_live() && state.show(key, &self.screen) {
            let text = text(&seen.replace('\n', "\n        "));
            self.screen.error_line(format_args!("      {text}"));
        }
    }

    /// Ends an attempt, and prints it unless another one is being printed.
    pub(super) fn end(&self, key: &AttemptKey, has_failed: bool) {
        let mut state = self.state.lock();
        let Some(index) = state.running.iter().position(|entry| entry.key == *key) else {
            return;
        };
        state.attempts.0 += 1;
        state.attempts.1 += usize::from(has_failed);
        let entry = state.running.remove(index);
        state.ended.push_back(entry);
        if !state.running.iter().any(|entry| entry.is_shown) {
            state.print_ended(&self.screen);
        }
    }

    /// Prints all that is held back, also of attempts that never ended.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        let running = mem::take(&mut state.running);
        state.ended.extend(running);
        state.print_ended(&self.screen);
        self.screen.status(&[]);
    }

    /// Renews the status lines. A log gets them after a silence. `repeat` is the number of attempts of each scenario in a repeated run.
    pub(super) fn refresh(&self, totals: &Totals, repeat: Option<usize>, now: Instant) {
        let mut state = self.state.lock();
        let is_silent = now.duration_since(state.printed_at) >= SILENT_FOR
            && !state.running.iter().any(|entry| entry.is_shown);
        if !self.screen.is_live() && !is_silent {
            return;
        }
        let runnable = totals.all() - totals.skipped;
        let (all, (done, failed)) = match repeat {
            Some(times) => (runnable * times, state.attempts),
            None => (runnable, (runnable - totals.not_run, totals.failed)),
        };
        let (time, running) = (seconds(now - state.began), state.running.len());
        let queued = match state.queued {
            0 => String::new(),
            queued => format!(", {queued} queued"),
        };
        let counts =
            format!("{time} {done} of {all} done, {failed} failed, {running} running{queued}");
        let entries = state.running.iter().map(|entry| entry.status(now));
        let lines: Vec<String> = [counts].into_iter().chain(entries).collect();
        if self.screen.is_live() {
            self.screen.status(&lines);
        } else {
            self.screen.error_line(lines.join("\n"));
            state.printed_at = now;
        }
    }
}

impl State {
    fn entry(&mut self, key: &AttemptKey) -> Option<&mut Entry> {
        self.running.iter_mut().find(|entry| entry.key == *key)
    }

    /// Begins to print an attempt as it goes, if it runs alone. Returns whether it is printed so.
    fn show(&mut self, key: &AttemptKey, screen: &Screen) -> bool {
        if let [entry] = &mut self.running[..]
            && entry.key == *key
        {
            entry.print(&mut self.headings, screen);
        }
        self.entry(key).is_some_and(|entry| entry.is_shown)
    }

    fn print_ended(&mut self, screen: &Screen) {
        for mut entry in mem::take(&mut self.ended) {
            entry.print(&mut self.headings, screen);
            self.printed_at = Instant::now();
        }
    }
}

impl Entry {
    /// Prints its lines so far, below those of its headings that differ from `above`.
    fn print(&mut self, above: &mut Vec<String>, screen: &Screen) {
        if mem::replace(&mut self.is_shown, true) {
            return;
        }
        // A scenario outside of a rule repeats its feature, or it would seem to belong to the rule above.
        let same = iter::zip(&self.headings, &*above).take_while(|(a, b)| a == b);
        let same = if self.headings.len() < above.len() {
            0
        } else {
            same.count()
        };
        let mut lines = self.headings[same..].to_vec();
        lines.append(&mut self.held);
        if self.dropped > 0 {
            lines.push(format!("      .. {} more messages", self.dropped));
        }
        screen.line(lines.join("\n"));
        above.clone_from(&self.headings);
    }

    fn status(&self, now: Instant) -> String {
        let mut waits = self.waits.iter().rev();
        let wait = waits.find(|wait| now.duration_since(wait.reported_at) < EXPIRES_AFTER);
        let scenario = &self.key.scenario;
        let file = scenario.feature.file_name().unwrap_or_default().display();
        let activity = wait.map_or(&self.step, |wait| &wait.status);
        let time = seconds(now - self.began);
        readable::line(&format!("{time}   {file}:{}  {activity}", scenario.line))
    }
}

/// A time in a column.
fn seconds(time: Duration) -> String {
    format!("[{:>4}s]", time.as_secs())
}

#[cfg(test)]
mod tests;
