//! Translates the templates of 9009a13, in which only `{{name}}` is special, to Jinja.

use std::collections::{BTreeMap, BTreeSet};

use trellis_settings::suggest;

/// Each placeholder with its expression. Those below `values` are set for each node or scenario.
const BUILT_IN: &[(&str, &str)] = &[
    ("name", "node.name"),
    ("index", "node.index"),
    ("network", "cluster"),
    ("founding", "values.founding"),
    ("config_dir", "node.files"),
    ("data_dir", "node.data"),
    ("http.host", "node.http.host"),
    ("http.port", "node.http.port"),
    ("http.listen", "node.http.listen"),
    ("p2p.host", "node.p2p.host"),
    ("p2p.port", "node.p2p.port"),
    ("p2p.listen", "node.p2p.listen"),
    ("p2p.address", "values.p2p_address"),
    ("p2p.listen_address", "values.p2p_listen_address"),
    ("peers", "values.peers"),
    ("ibd_peers", "values.ibd_peers"),
    ("genesis_time", "values.genesis_time"),
    ("genesis_time_unix_s", "values.genesis_time_unix_ms // 1000"),
    ("genesis_time_unix_ms", "values.genesis_time_unix_ms"),
];

/// Texts that were plain, and that an application file would interpret.
const ESCAPES: [(&str, &str); 3] = [
    ("{%", "{{ '{%' }}"),
    ("{#", "{{ '{#' }}"),
    ("env(", "{{ 'env' }}("),
];

/// The names below `values` that built-in placeholders use.
pub(super) fn built_in_values() -> impl Iterator<Item = &'static str> {
    let expressions = BUILT_IN.iter().filter(|(_, it)| !it.contains(' '));
    expressions.filter_map(|(_, it)| it.strip_prefix("values."))
}

/// The placeholders of one file.
pub(super) struct Placeholders {
    expressions: BTreeMap<String, String>,
    /// Those that the translated templates use.
    pub(super) used: BTreeSet<String>,
}

impl Placeholders {
    /// The built-in ones, and those of the values with these names.
    pub(super) fn with_values<'a>(names: impl Iterator<Item = &'a String>) -> Self {
        let built_in = BUILT_IN.iter();
        let built_in = built_in.map(|(name, it)| ((*name).to_owned(), (*it).to_owned()));
        let own = names.map(|name| (format!("value.{name}"), format!("values.{}", key(name))));
        Self {
            expressions: built_in.chain(own).collect(),
            used: BTreeSet::new(),
        }
    }

    /// `text` as Jinja. The error begins with `place` and the line.
    pub(super) fn translate(&mut self, place: &str, text: &str) -> Result<String, String> {
        let mut jinja = String::new();
        for (line, mut rest) in (1..).zip(text.split_inclusive('\n')) {
            while let Some((before, begun)) = rest.split_once("{{") {
                let (name, after) = begun.split_once("}}").ok_or_else(|| {
                    format!("{place}:{line}: a placeholder does not end with }}}} in its line")
                })?;
                let name = name.trim();
                let expression = self.expressions.get(name).ok_or_else(|| {
                    let help = suggest(name, self.expressions.keys().map(String::as_str));
                    format!("{place}:{line}: unknown placeholder {name:?}; {help}")
                })?;
                // The deployment file is also rendered without a node, to check its overrides.
                let guard = if expression.starts_with("node.") {
                    " if node is defined else 0"
                } else {
                    ""
                };
                jinja.extend([&escaped(before), "{{ ", expression, guard, " }}"]);
                self.used.insert(name.to_owned());
                rest = after;
            }
            jinja.push_str(&escaped(rest));
        }
        Ok(jinja)
    }
}

/// The name below `values` for a value of the file: the same, unless it is taken or no identifier.
pub(super) fn key(name: &str) -> String {
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if is_plain && built_in_values().all(|taken| taken != name) {
        return name.to_owned();
    }
    let bytes = name.bytes().map(|byte| format!("_{byte:x}"));
    bytes.fold("_".to_owned(), |key, byte| key + &byte)
}

fn escaped(text: &str) -> String {
    let escapes = ESCAPES.iter();
    escapes.fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
}
