//! The supported API: the names that the facade documents are those of `src/trellis/api.txt`.

use std::collections::BTreeSet;

use super::read;

#[test]
fn the_facade_documents_only_the_listed_names() {
    let files = ["src/trellis/src/lib.rs", "src/trellis/src/modules.rs"];
    let names: BTreeSet<_> = files
        .iter()
        .flat_map(|file| documented(&read(file.as_ref())))
        .collect();
    let list = read("src/trellis/api.txt".as_ref());
    let listed: BTreeSet<_> = list.lines().map(str::to_owned).collect();
    let unlisted: Vec<_> = names.difference(&listed).collect();
    assert!(
        unlisted.is_empty(),
        "add {unlisted:?} to src/trellis/api.txt if they are supported for good, or else do not export them"
    );
    let lost: Vec<_> = listed.difference(&names).collect();
    assert!(lost.is_empty(), "the facade no longer documents {lost:?}");
}

/// The paths of the public modules and re-exports that are not hidden, in a formatted file that has no other items.
fn documented(source: &str) -> Vec<String> {
    let (mut names, mut path) = (Vec::new(), vec!["trellis"]);
    let mut lines = source.lines().map(str::trim);
    let mut is_hidden = false;
    while let Some(line) = lines.next() {
        if line.starts_with("#[") || line.starts_with("//") {
            is_hidden |= line == "#[doc(hidden)]";
            continue;
        }
        if let Some(module) = line.strip_prefix("pub mod ") {
            path.push(module.trim_end_matches([' ', '{', ';']));
            names.push(path.join("::"));
            if module.ends_with(';') {
                path.pop();
            }
        } else if line == "}" {
            path.pop();
        } else if let Some(start) = line.strip_prefix("pub use ") {
            let mut import = start.to_owned();
            while !import.ends_with(';') {
                import += lines.next().expect("an import ends with a semicolon");
            }
            if !is_hidden {
                let parent = path.join("::");
                names.extend(imported(&import).map(|name| format!("{parent}::{name}")));
            }
        }
        is_hidden = false;
    }
    names
}

/// The names in `crate::{A, B};` or `crate::A;`.
fn imported(import: &str) -> impl Iterator<Item = &str> {
    let whole = "shows all items of a crate; name the supported ones, and hide the glob";
    let (_, names) = import
        .rsplit_once("::")
        .unwrap_or_else(|| panic!("`pub use {import}` {whole}"));
    let names = names.trim_matches(['{', '}', ';']).split(',');
    let names = names.map(str::trim).filter(|name| !name.is_empty());
    names.inspect(move |name| {
        let is_whole = *name == "*" || name.starts_with("self");
        assert!(!is_whole, "`pub use {import}` {whole}");
    })
}
