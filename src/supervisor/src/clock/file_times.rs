//! Shows the times of files as the node's clock has had them.

use std::{collections::HashSet, io};

use super::{SECOND_NS, join, split, true_time_ns};
use crate::{
    abi::{Call, call},
    tracee::Tracee,
};

/// Beyond so many, the times that the node has set itself are forgotten.
const GIVEN_MAX: usize = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct FileTimes {
    /// The true time of each jump, and the offset from then on.
    jumps: Vec<(i128, i128)>,
    /// The times that the node has given to files. They are stored as it has written them.
    given: HashSet<i128>,
}

impl FileTimes {
    pub(super) fn add_jump(&mut self, at_ns: i128, offset_ns: i128) {
        self.jumps.push((at_ns, offset_ns));
    }

    /// Whether any time needs a correction.
    pub(super) fn has_jumps(&self) -> bool {
        !self.jumps.is_empty()
    }

    /// Notes the times with which a call of the family of `utime` is entered.
    pub(super) fn note_given(&mut self, tracee: Tracee, call: &Call) -> io::Result<()> {
        let (argument, unit_ns) = match call.number {
            call::UTIME => (1, 0),
            call::UTIMES => (1, 1000),
            call::FUTIMESAT => (2, 1000),
            _ => (2, 1),
        };
        let words_each = if unit_ns == 0 { 1 } else { 2 };
        let words = tracee.read_words(call.arguments[argument], 2 * words_each)?;
        if self.given.len() >= GIVEN_MAX {
            self.given.clear();
        }
        for time in words.unwrap_or_default().chunks(words_each) {
            let fraction_ns = time.get(1).map_or(0, |it| it.saturating_mul(unit_ns));
            self.given.insert(join(time[0], fraction_ns));
        }
        Ok(())
    }

    /// Corrects the result of a successful call of the family of `stat`.
    pub(super) fn correct(&self, tracee: Tracee, call: &Call) -> io::Result<()> {
        let (argument, offset, count) = match call.number {
            call::STATX => (4, 64, 4),
            call::NEWFSTATAT => (2, 72, 3),
            _ => (1, 72, 3),
        };
        let address = call.arguments[argument] + offset;
        let Some(mut words) = tracee.read_words(address, 2 * count)? else {
            return Ok(());
        };
        let mut is_changed = false;
        for time in words.as_chunks_mut().0 {
            let [seconds, nanoseconds] = *time;
            let time_ns = join(seconds, nanoseconds);
            let offset_ns = self.offset_at(time_ns);
            if offset_ns != 0 {
                (*time, is_changed) = (split(time_ns + offset_ns), true);
            }
        }
        if is_changed {
            tracee.write_words(address, &words)?;
        }
        Ok(())
    }

    fn offset_at(&self, time_ns: i128) -> i128 {
        if self.given.contains(&time_ns) || time_ns > true_time_ns() + SECOND_NS {
            return 0;
        }
        let last = self.jumps.iter().rfind(|(at_ns, _)| *at_ns <= time_ns);
        last.map_or(0, |(_, offset_ns)| *offset_ns)
    }
}
