//! Finds signs that a history means something else than its reader assumes.

use std::collections::BTreeSet;

use super::edn::Edn;

/// The fields of an invocation that are read, or are known not to change its meaning.
const KNOWN: [&str; 8] = [
    ":process", ":type", ":f", ":key", ":value", ":time", ":index", ":node",
];
/// The number of other fields that a note names.
const NAMED_MAX: usize = 8;

#[derive(Default)]
pub(super) struct Notes<'a> {
    ignored: BTreeSet<&'a str>,
    /// The latest `:time` at which an operation was invoked that has been completed.
    latest_completed: Option<i128>,
    /// The first line that was invoked before that time. Real histories have smaller inversions.
    out_of_order: Option<usize>,
}

impl<'a> Notes<'a> {
    pub(super) fn invoked(&mut self, fields: &[Edn<'a>], time: Option<i128>, line: usize) {
        for name in fields.iter().step_by(2) {
            if let Edn::Scalar(name) = name
                && !KNOWN.contains(name)
                && self.ignored.len() < NAMED_MAX
            {
                self.ignored.insert(name);
            }
        }
        if time.is_some() && time < self.latest_completed {
            self.out_of_order.get_or_insert(line);
        }
    }

    pub(super) fn completed(&mut self, invoked_at: Option<i128>) {
        self.latest_completed = self.latest_completed.max(invoked_at);
    }

    pub(super) fn into_texts(self) -> Vec<String> {
        let mut texts = Vec::new();
        if !self.ignored.is_empty() {
            let names: Vec<String> = self.ignored.iter().map(|it| format!("{it:.40}")).collect();
            texts.push(format!(
                "these fields of the invocations were ignored: {}; if one names the register, call it :key",
                names.join(", ")
            ));
        }
        texts.extend(self.out_of_order.map(|line| {
            format!("the order of the lines was taken as their time, but the :time of line {line} contradicts that; if :time is right, sort the events by it")
        }));
        texts
    }
}
