//! The facade exports no `__private` module, and no item of one.
//!
//! The facade re-exports whole modules of other crates, so the rules apply to all libraries.
//! Such a module is at the root of its crate, where only a glob or a re-export of that crate can pass it on.

use syn::Item;

use super::library::{FACADE, Import, Libraries, PRIVATE, examples, imports, is_public, libraries};

/// A released re-export of a whole crate. In the facade, `bootstrap::domain` shadows it.
const SHADOWED: (&str, &str) = ("trellis_bootstrap", "trellis_domain");

#[test]
fn the_facade_exports_no_private_module() {
    let leaks = leaks(&libraries());
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
}

#[test]
fn each_way_to_export_a_private_module_is_found() {
    for (library, source, count) in [
        (FACADE, "pub mod __private {}", 1),
        (FACADE, "pub use a::__private as other;", 1),
        (FACADE, "pub use a::{__private::f, g};", 1),
        (FACADE, "pub use a::{self as other};", 1),
        (FACADE, "pub extern crate a;", 1),
        (FACADE, "pub mod m { pub use a::*; }", 1),
        (FACADE, "pub mod m { pub use a::*; mod __private {} }", 0),
        (FACADE, "pub use a::m::*; use a::__private::f;", 0),
        ("b", "pub use a::*;", 1),
        ("b", "pub mod m { pub mod __private {} }", 1),
        ("b", "pub mod __private { pub use a::__private::f; }", 0),
    ] {
        let libraries = examples(&[("a", "pub mod __private {}"), (library, source)]);
        assert_eq!(leaks(&libraries).len(), count, "{source}");
    }
}

fn leaks(libraries: &Libraries) -> Vec<String> {
    let of_library = |(name, items): (&String, &Vec<Item>)| leaks_of(name, items, libraries);
    libraries.iter().flat_map(of_library).collect()
}

fn leaks_of(module: &str, items: &[Item], libraries: &Libraries) -> Vec<String> {
    let mut leaks = Vec::new();
    for item in items {
        let Item::Mod(child) = item else { continue };
        let path = format!("{module}::{}", child.ident);
        if child.ident != PRIVATE {
            let (_, items) = child.content.as_ref().expect("modules are inlined");
            leaks.extend(leaks_of(&path, items, libraries));
        } else if is_public(&child.vis) && (module == FACADE || module.contains("::")) {
            leaks.push(format!(
                "move {path} to the root of a crate other than the facade"
            ));
        }
    }
    for export in items.iter().flat_map(exports) {
        let path = export.path.join("::");
        let is_whole = libraries.get(&path).is_some_and(|it| has_private(it));
        if export
            .path
            .iter()
            .chain(&export.name)
            .any(|it| it == PRIVATE)
        {
            leaks.push(format!("{module} exports {path}; import it without `pub`"));
        } else if is_whole && export.name.is_some() && (module, path.as_str()) != SHADOWED {
            leaks.push(format!(
                "{module} exports {path} with its {PRIVATE}; name the items instead"
            ));
        } else if is_whole && export.name.is_none() && !has_private(items) {
            leaks.push(format!(
                "the glob in {module} exports {path}::{PRIVATE}; \
                 shadow it there with `#[allow(hidden_glob_reexports)] mod {PRIVATE} {{}}`"
            ));
        }
    }
    leaks
}

fn has_private(items: &[Item]) -> bool {
    items
        .iter()
        .any(|item| matches!(item, Item::Mod(it) if it.ident == PRIVATE))
}

fn exports(item: &Item) -> Vec<Import> {
    match item {
        Item::Use(it) if is_public(&it.vis) => imports(&it.tree, &[]),
        Item::ExternCrate(it) if is_public(&it.vis) => vec![Import {
            path: vec![it.ident.to_string()],
            name: Some(it.ident.to_string()),
        }],
        _ => Vec::new(),
    }
}
