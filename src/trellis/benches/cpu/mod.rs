//! The CPU time of the commands that a benchmark has run.

use std::fs;

pub(crate) const TICK_MS: u32 = 10;

/// The user and system time of all ended descendants.
pub(crate) fn ticks_of_children() -> u32 {
    let stat = fs::read_to_string("/proc/self/stat").expect("Linux has this file");
    let (_, fields) = stat.rsplit_once(") ").expect("the name is in parentheses");
    let times = fields.split(' ').skip(13).take(2);
    times.flat_map(str::parse::<u32>).sum()
}
