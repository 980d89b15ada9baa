//! Keeps each path that Trellis supplies within one argument of a command, whatever its folder is called.

use std::cmp::Reverse;

use minijinja::{State, Value};

use crate::data;

/// `text` with a placeholder for each such path. It may be computed from one, as in `'--dir ' ~ node.data`.
pub(super) fn protected(text: &str, state: &State) -> String {
    let mut text = text.to_owned();
    if !has_syntax(&text) {
        return text;
    }
    let mut paths = supplied(state);
    paths.retain(|path| has_syntax(path));
    // One folder may contain another.
    paths.sort_by_key(|path| Reverse(path.len()));
    for path in paths {
        text = text.replace(&path, &data::placeholder(&path.as_str().into()));
    }
    text
}

fn has_syntax(text: &str) -> bool {
    text.contains(|c: char| c.is_whitespace() || "'\"\\".contains(c))
}

/// The paths among the variables of a template. The certificates of a node are among its `files`.
fn supplied(state: &State) -> Vec<String> {
    let variable = |name: &str| state.lookup(name).unwrap_or_default();
    let mut nodes = vec![variable("node"), variable("member")];
    nodes.extend(variable("nodes").try_iter().into_iter().flatten());
    for needed in members(&variable("needs")) {
        let listed = needed.get_attr("nodes").unwrap_or_default();
        nodes.extend(listed.try_iter().into_iter().flatten());
    }

    let mut paths = members(&variable("tls"));
    paths.extend(variable("app").get_attr("dir"));
    for node in nodes {
        paths.extend(node.get_attr("data"));
        paths.extend(node.get_attr("files"));
    }
    let texts = paths.iter().filter_map(Value::as_str);
    texts.map(str::to_owned).collect()
}

fn members(table: &Value) -> Vec<Value> {
    let keys = table.try_iter().into_iter().flatten();
    keys.filter_map(|key| table.get_item(&key).ok()).collect()
}
