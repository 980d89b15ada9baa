//! Replaces the bytes of one value in the text of a document.

use serde_json::Value;
use serde_saphyr::granit_parser::ScalarKind;

use super::{
    inline::{Inline, is_json_number, quoted, typed},
    tree::{Kind, Node},
};

/// The key whose maps give their entries to the map that contains it.
pub(super) const MERGE: &str = "<<";

/// The nodes from `root` to the value at `path`, with the aliases and merged maps between them; `None` for an unknown path.
pub(super) fn find<'a>(root: &'a Node, path: &str) -> Result<Option<Vec<&'a Node>>, String> {
    let (mut trail, mut node) = (vec![root], root);
    for key in path.split('.') {
        let Some(child) = child(node, key, &mut trail)? else {
            return Ok(None);
        };
        trail.push(child);
        node = child;
    }
    Ok(Some(trail))
}

fn child<'a>(
    node: &'a Node,
    key: &str,
    trail: &mut Vec<&'a Node>,
) -> Result<Option<&'a Node>, String> {
    let entries = match &node.resolved().kind {
        Kind::Map(entries) => entries,
        Kind::List(items) => {
            let item = key.parse().ok().and_then(|index: usize| items.get(index));
            return Ok(item.map(|item| &**item));
        }
        _ => return Ok(None),
    };
    let named = |name| {
        entries
            .iter()
            .filter(move |(key, _)| key.scalar() == Some(name))
    };
    let mut own = named(key);
    if let Some((_, value)) = own.next() {
        return match own.next() {
            Some(_) => Err(format!("the key {key:?} is there twice")),
            None => Ok(Some(value)),
        };
    }
    let length = trail.len();
    for (_, merged) in named(MERGE) {
        for map in merged_maps(merged) {
            trail.extend([&**merged, map]);
            if let Some(found) = child(map, key, trail)? {
                return Ok(Some(found));
            }
            trail.truncate(length);
        }
    }
    Ok(None)
}

/// The maps in the value of [`MERGE`], the one that takes precedence first.
pub(super) fn merged_maps(value: &Node) -> Vec<&Node> {
    match &value.resolved().kind {
        Kind::List(maps) => maps.iter().map(|map| &**map).collect(),
        _ => vec![value],
    }
}

/// `text` with values in place of the aliases through which a change at the end of `trail` would reach other paths; `None` if there are none.
pub(super) fn unshared(text: &str, root: &Node, trail: &[&Node]) -> Option<String> {
    let is_alias = |node: &&Node| matches!(node.kind, Kind::Alias(_));
    let aliases: Vec<&Node> = if let Some(alias) = trail.iter().copied().find(is_alias) {
        vec![alias]
    } else {
        let changed = trail.iter().copied().chain(trail.last()?.descendants());
        let anchors: Vec<usize> = changed.map(|it| it.anchor).filter(|it| *it != 0).collect();
        let all = root.descendants().into_iter().filter(is_alias);
        all.filter(|alias| anchors.contains(&alias.resolved().anchor))
            .collect()
    };
    let inline = Inline::verbatim(text);
    let mut unshared = text.to_owned();
    for alias in aliases.iter().rev() {
        unshared.replace_range(alias.range.clone(), &inline.tagged(alias, alias.in_flow));
    }
    (!aliases.is_empty()).then_some(unshared)
}

/// What stands between two entries of `parent`, a map or a list.
pub(super) fn separator(text: &str, parent: &Node) -> String {
    let start = parent.range.start;
    if text[start..].starts_with(['{', '[']) {
        return ", ".to_owned();
    }
    let column = start - text[..start].rfind('\n').map_or(0, |it| it + 1);
    format!("\n{}", " ".repeat(column))
}

/// `text` with the YAML `value` in place of `old`.
pub(super) fn replaced(
    text: &str,
    old: &Node,
    value: &str,
    is_json: bool,
) -> Result<String, String> {
    let new = Node::parse(value)?;
    let is_text = matches!(&old.kind, Kind::Scalar(text, style) if *style != ScalarKind::Plain || typed(text).is_string());
    let inline = Inline {
        source: value,
        is_json,
        normalizes_booleans: new.scalar().is_none() || !is_text && old.tag.is_none(),
    };
    let own_tag = inline.tag(&new).filter(|_| !is_json);
    let mut written = match (&old.kind, &new.kind) {
        (Kind::Scalar(before, style), Kind::Scalar(after, ScalarKind::Plain))
            if new.tag.is_none() =>
        {
            like(before, *style, after)
        }
        _ => None,
    }
    .unwrap_or_else(|| inline.value(&new, old.in_flow));
    if let (Some(tag), None) = (own_tag, &old.tag) {
        written = format!("{tag} {written}");
    }
    let mut text = text.to_owned();
    text.replace_range(old.range.clone(), &format!("{}{written}", old.lead));
    if let Some(tag) = old.tag.clone() {
        // A tag of YAML itself, such as `!!str`, cannot describe another kind of value.
        let is_same_kind = std::mem::discriminant(&old.kind) == std::mem::discriminant(&new.kind);
        let is_void = text[tag.clone()].starts_with("!!") && !is_same_kind;
        if let Some(other) = own_tag.or(is_void.then_some("")) {
            text.replace_range(tag, other);
        }
    }
    Ok(text)
}

/// The unquoted scalar `new` in the notation of `old`, where that differs from its own.
fn like(old: &str, style: ScalarKind, new: &str) -> Option<String> {
    match (style, typed(new)) {
        (ScalarKind::DoubleQuoted, Value::String(_)) => Some(quoted(new)),
        (ScalarKind::SingleQuoted, Value::String(_)) if !new.contains('\n') => {
            Some(format!("'{}'", new.replace('\'', "''")))
        }
        // Not every parser reads `1_000` or `0o17`.
        (ScalarKind::Plain, Value::Number(number))
            if old.parse::<f64>().is_ok()
                && !is_json_number(new)
                && !new.bytes().all(|digit| digit.is_ascii_hexdigit()) =>
        {
            Some(number.to_string())
        }
        _ => None,
    }
}
