//! The counters of links in the event log.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};
use trellis_domain::NodeName;

/// The number of links in the text of an event.
const SHOWN_MAX: usize = 30;

/// The packets of one directed link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkRecord {
    /// The sender.
    pub from: NodeName,
    /// The receiver.
    pub to: NodeName,
    /// The counters that are not 0, such as `sent` and `cut`.
    pub packets: BTreeMap<String, u64>,
}

impl LinkRecord {
    /// The record of these counters.
    pub fn new<'a>(
        from: NodeName,
        to: NodeName,
        counters: impl IntoIterator<Item = (&'a str, u64)>,
    ) -> Self {
        let counters = counters.into_iter().filter(|(_, count)| *count > 0);
        let packets = counters.map(|(name, count)| (name.to_owned(), count));
        let packets = packets.collect();
        Self { from, to, packets }
    }
}

/// A summary in the first line, then a line for each link.
pub(super) fn describe(
    f: &mut fmt::Formatter<'_>,
    links: &[LinkRecord],
    overload: u64,
) -> fmt::Result {
    let count = links.len();
    write!(
        f,
        "counted the packets of {count} links; the router lost {overload} by overload"
    )?;
    for LinkRecord { from, to, packets } in links.iter().take(SHOWN_MAX) {
        let counters = packets
            .iter()
            .map(|(name, count)| format!("{count} {name}"));
        write!(
            f,
            "\n  {from} -> {to}: {}",
            readable::joined(counters, ", ")
        )?;
    }
    Ok(())
}
