//! Makes the values of keys large. Only the nodes see the padding, so histories and messages stay short.
//!
//! The padding follows from the value, so a read can check each of its bytes.

use std::{
    borrow::Cow,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    ops::RangeInclusive,
};

use trellis_consistency::Action;
use trellis_domain::NodeHandle;

use crate::node::cluster::ClusterState;

/// This value gets the largest size.
pub const LARGEST_VALUE: &str = "largest";
/// Needs no escape in a URL, a shell or SQL.
const SEPARATOR: char = '~';
/// How much of a damaged value is shown.
const SHOWN_BYTES_MAX: usize = 60;

/// The sizes of values, in bytes.
#[derive(Debug)]
pub(crate) struct Padding(RangeInclusive<usize>);

/// Gives each value that is written to the cluster of `node` one of these `sizes`. Returns `false` if it has no application file, or has other sizes already.
pub fn pad_values(node: &NodeHandle, sizes: RangeInclusive<usize>) -> bool {
    let cluster = node.context.get::<ClusterState>();
    let cluster = cluster.filter(|it| it.file.has_client());
    cluster.is_some_and(|it| it.padding.set(Padding(sizes)).is_ok())
}

impl ClusterState {
    /// `value` as it is sent.
    pub(crate) fn padded<'a>(&self, value: &'a str) -> Cow<'a, str> {
        let padding = self.padding.get();
        padding.map_or(value.into(), |it| it.added_to(value).into())
    }

    /// `action` as it is sent. Only the values of keys are padded.
    pub(crate) fn padded_action<'a>(&self, action: &'a Action) -> Cow<'a, Action> {
        let Some(padding) = self.padding.get() else {
            return Cow::Borrowed(action);
        };
        match action {
            Action::Write { value } => Cow::Owned(Action::Write {
                value: padding.added_to(value).into(),
            }),
            Action::Cas { old, value } => Cow::Owned(Action::Cas {
                old: padding.added_to(old).into(),
                value: padding.added_to(value).into(),
            }),
            _ => Cow::Borrowed(action),
        }
    }

    /// The value for which a node has given `text`.
    pub(crate) fn unpadded(&self, text: &str) -> String {
        let padding = self.padding.get();
        padding.map_or_else(|| text.to_owned(), |it| it.removed_from(text))
    }
}

impl Padding {
    fn added_to(&self, value: &str) -> String {
        let seed = BuildHasherDefault::<DefaultHasher>::default().hash_one(value);
        let mut random = fastrand::Rng::with_seed(seed);
        // Half of the values are small, so that large ones begin anywhere in a page.
        let size = if value == LARGEST_VALUE {
            *self.0.end()
        } else if random.bool() {
            *self.0.start()
        } else {
            random.usize(self.0.clone())
        };
        let mut text = format!("{value}{SEPARATOR}");
        // Random letters, because a store may compress its values.
        let letters = (text.len()..size).map(|_| random.lowercase());
        text.extend(letters);
        text
    }

    /// A text with wrong padding becomes a value that nobody has written.
    fn removed_from(&self, text: &str) -> String {
        let value = text.rsplit_once(SEPARATOR).map_or(text, |(value, _)| value);
        let expected = self.added_to(value);
        if text == expected {
            return value.to_owned();
        }
        let pairs = text.bytes().zip(expected.bytes());
        let equal = pairs
            .take_while(|(found, expected)| found == expected)
            .count();
        let shown = &value[..value.floor_char_boundary(SHOWN_BYTES_MAX)];
        format!(
            "{shown} (damaged: its {} bytes differ from the {} written ones from byte {equal} on)",
            text.len(),
            expected.len()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_get_mixed_sizes_and_come_back_unless_a_byte_differs() {
        let padding = Padding(0..=4096);
        let values: Vec<String> = (0..50).map(|it| format!("a~{it}")).collect();
        let texts: Vec<String> = values.iter().map(|it| padding.added_to(it)).collect();
        assert!(texts.iter().any(|it| it.len() < 10));
        assert!(texts.iter().all(|it| it.len() <= 4096));
        for (value, text) in values.iter().zip(&texts) {
            assert_eq!(padding.removed_from(text), *value);
        }
        let long = texts.iter().find(|it| it.len() > 2048).unwrap();
        let zeroed = format!("{}\0{}", &long[..1000], &long[1001..]);
        for damaged in [&long[..1000], &zeroed] {
            let found = padding.removed_from(damaged);
            assert!(found.contains("ones from byte 1000 on"), "{found}");
        }
    }
}
