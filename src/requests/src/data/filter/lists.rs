//! The parsed messages that a worker remembers, so that a wait on a growing stream parses each
//! message once instead of at every poll.

use std::collections::VecDeque;

use jaq_json::{Rc, Val};

use super::interpreter::parse;
use crate::data::text::BYTES_MAX;

/// A wait on several nodes has a list for each of them.
const LISTS_MAX: usize = 16;

/// The most recently used list comes first.
#[derive(Default)]
pub(super) struct Lists(VecDeque<List>);

struct List {
    /// The JSON of the list without its closing bracket.
    stem: String,
    items: Rc<Vec<Val>>,
}

impl Lists {
    /// Parses the JSON list `text`, or only its new items if it continues a remembered list.
    pub(super) fn parse(&mut self, text: &str) -> Result<Val, String> {
        let stem = text.trim_suffix(']');
        let is_continued = |list: &List| {
            let rest = stem.strip_prefix(&list.stem);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(','))
        };
        let position = self.0.iter().position(is_continued);
        let mut list = position.and_then(|it| self.0.remove(it)).unwrap_or(List {
            stem: String::from('['),
            items: Rc::default(),
        });
        let rest = &stem[list.stem.len()..];
        if let Val::Arr(new) = parse(&format!("[{}]", rest.trim_prefix(',')))? {
            Rc::make_mut(&mut list.items).extend(Rc::unwrap_or_clone(new));
        }
        list.stem.push_str(rest);
        let value = Val::Arr(Rc::clone(&list.items));

        self.0.push_front(list);
        // Parsed values take many times the memory of their text, and a worker's memory is limited.
        let mut bytes = 0;
        let fitting = self.0.iter().take(LISTS_MAX).take_while(|list| {
            bytes += list.stem.len();
            bytes <= BYTES_MAX
        });
        let kept = fitting.count().max(1);
        self.0.truncate(kept);
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remembered_list_never_changes_a_result() {
        let mut lists = Lists::default();
        for text in [
            "[]",
            "[1]",
            "[12]",
            "[1,2]",
            "[1,2]",
            "[1,2,[3]]",
            "[1]",
            "[]",
            "[12,[]]",
        ] {
            assert_eq!(lists.parse(text), parse(text), "{text}");
        }
    }
}
