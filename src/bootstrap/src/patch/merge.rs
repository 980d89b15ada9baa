//! Merges settings into a YAML file that a program has written.

use std::rc::Rc;

use serde_saphyr::granit_parser::ScalarKind;

use super::{
    PatchError, edit,
    inline::Inline,
    tree::{Kind, Node},
    value,
};

type Entries = [(Rc<Node>, Rc<Node>)];

/// A change at a value of the file.
enum Change {
    Replace(String),
    /// Adds entries to a map.
    Add(Vec<String>),
}

/// `text` with the YAML `settings`, which may have paths that it lacks.
///
/// An indented map adds its entries to the old one. Any other value, also a map in braces, replaces the old value as an override does.
/// A new duration is written with its unit.
///
/// # Errors
/// One of the texts is not a YAML map, or a function has an invalid argument.
pub fn merge_yaml(file: &str, text: &str, settings: &str) -> Result<String, PatchError> {
    let not_yaml = |reason| PatchError::NotYaml {
        file: file.to_owned(),
        reason,
    };
    let old = Node::parse(text).map_err(not_yaml)?;
    let new = Node::parse(settings).map_err(not_yaml)?;
    let (Kind::Map(_), Kind::Map(entries)) = (&old.kind, &new.kind) else {
        return Err(not_yaml("it is not a map".to_owned()));
    };
    let mut changes = Vec::new();
    let collected = Settings(settings).collect(&old, entries, &mut changes);
    collected.map_err(not_yaml)?;
    // From the end, so that the positions of the other changes stay valid.
    changes.sort_by_key(|(node, _)| std::cmp::Reverse(node.range.start));
    let apply = |text: String, (node, change)| match change {
        Change::Replace(value) => edit::replaced(&text, node, &value, false),
        Change::Add(entries) => Ok(with_entries(text, node, &entries)),
    };
    let merged = changes.into_iter().try_fold(text.to_owned(), apply);
    merged.map_err(not_yaml)
}

/// The text of the settings.
#[derive(Clone, Copy)]
struct Settings<'a>(&'a str);

impl Settings<'_> {
    /// Adds the changes with which the map `old` gets `entries`.
    fn collect<'old>(
        self,
        old: &'old Node,
        entries: &Entries,
        changes: &mut Vec<(&'old Node, Change)>,
    ) -> Result<(), String> {
        let mut added = Vec::new();
        for (key, new) in entries {
            let Some(old) = child(old, key) else {
                added.push(self.entry(key, new)?);
                continue;
            };
            if let (Kind::Map(_), Some(entries)) = (&old.kind, self.indented(new)) {
                self.collect(old, entries, changes)?;
            } else {
                changes.push((old, Change::Replace(self.value(key, new, old)?)));
            }
        }
        changes.push((old, Change::Add(added)));
        Ok(())
    }

    /// The entries of `node`, if it is a map without braces.
    fn indented(self, node: &Node) -> Option<&Entries> {
        match &node.kind {
            Kind::Map(entries) if !self.0[node.range.clone()].starts_with('{') => Some(entries),
            _ => None,
        }
    }

    /// A new entry, on one line.
    fn entry(self, key: &Node, new: &Node) -> Result<String, String> {
        let value = self.value(key, new, &*Node::parse("0s")?)?;
        Ok(format!("{}: {value}", self.inline(key)))
    }

    /// `new` on one line, with its functions evaluated in the format of `old`.
    fn value(self, key: &Node, new: &Node, old: &Node) -> Result<String, String> {
        if let Some(entries) = self.indented(new) {
            let entries = entries.iter().map(|(key, new)| self.entry(key, new));
            let entries = entries.collect::<Result<Vec<_>, _>>()?;
            return Ok(format!("{{{}}}", entries.join(", ")));
        }
        let written = self.inline(new);
        match new.kind {
            Kind::Scalar(_, ScalarKind::Plain) => {
                value::as_yaml(&written, key.scalar().unwrap_or_default(), old)
            }
            _ => Ok(written),
        }
    }

    fn inline(self, node: &Node) -> String {
        Inline::verbatim(self.0).tagged(node, true)
    }
}

fn child<'a>(map: &'a Node, key: &Node) -> Option<&'a Node> {
    let Kind::Map(entries) = &map.kind else {
        return None;
    };
    let found = entries.iter().find(|(it, _)| it.scalar() == key.scalar());
    found.map(|(_, value)| &**value)
}

/// `text` with `entries` before the first entry of `map`.
fn with_entries(mut text: String, map: &Node, entries: &[String]) -> String {
    let start = map.range.start;
    let at = start + usize::from(text[start..].starts_with('{'));
    let separator = edit::separator(&text, map);
    let entries: Vec<_> = entries.iter().map(|it| it.clone() + &separator).collect();
    text.insert_str(at, &entries.concat());
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_replace_values_and_add_missing_paths() {
        for (text, settings, expected) in [
            (
                "a:\n  b: 1 # c\nd: !T 2\n",
                "a:\n  b: 3",
                "a:\n  b: 3 # c\nd: !T 2\n",
            ),
            (
                "a:\n  b: 1\n",
                "a:\n  '1': !K 'x'\n  b: 2",
                "a:\n  '1': !K 'x'\n  b: 2\n",
            ),
            ("a: {}\n", "a:\n  b: 1", "a: {b: 1, }\n"),
            ("a: null\n", "a:\n  b: 1", "a: {b: 1}\n"),
            (
                "a: 1\n",
                "b:\n  c:\n    d: x:1",
                "b: {c: {d: \"x:1\"}}\na: 1\n",
            ),
            (
                "a:\n  b: 1\nd: 1\n",
                "a: { c: 2 }\nd: 2",
                "a:\n  {c: 2}\nd: 2\n",
            ),
            ("a:\n- 1\n", "a: []", "a:\n  []\n"),
            ("a: '9.000'\n", "a: seconds(2)", "a: '2.000'\n"),
            ("a: 1h\n", "a: seconds(0.5)", "a: 500ms\n"),
            ("a: 1\n", "b:\n  c: seconds(2)", "b: {c: 2s}\na: 1\n"),
        ] {
            let merged = merge_yaml("node.yaml", text, settings).unwrap();
            assert_eq!(merged, expected, "{settings:?} into {text:?}");
            Node::parse(&merged).unwrap();
        }
        let error = merge_yaml("node.yaml", "", "a: 1").unwrap_err();
        assert!(error.to_string().contains("not a map"), "{error}");
    }
}
