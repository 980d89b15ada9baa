//! No further item is hidden: `#[doc(hidden)]` does not exempt an item from the promise of compatibility.
//!
//! An item is identified by its crate, its type or trait, and its name, so it can move between modules.

use std::{collections::BTreeSet, sync::LazyLock};

use regex::Regex;
use syn::{Attribute, Field, ImplItem, Item, ItemImpl, ItemTrait, ItemUse, TraitItem, Type};

use super::{
    library::{Libraries, PRIVATE, examples, imports, is_public, libraries},
    read,
};

#[test]
fn a_new_hidden_item_is_deprecated_or_in_a_private_module() {
    let released = read("tests/released/5e2428ff/hidden.txt".as_ref());
    let mut added = hidden(&libraries());
    added.retain(|item| !released.lines().any(|line| line == item));
    assert!(
        added.is_empty(),
        "these new items are hidden, but would have to stay for good:\n{}\n\
         use `pub(crate)`, or `{PRIVATE}` at the root of the crate if another crate needs them",
        Vec::from_iter(added).join("\n")
    );
}

#[test]
fn hidden_items_of_each_kind_are_found() {
    check("#[doc(hidden)] pub fn f() {} pub fn g() {}", &["f"]);
    check("mod moved { #[doc(hidden)] pub fn f() {} }", &["f"]);
    check("#[cfg_attr(unix, doc(hidden))] pub type T = u8;", &["T"]);
    check(
        "#[doc(hidden)] pub use b::{C, D as E, f::*};",
        &["C", "E", "b::f::*"],
    );
    check("pub struct S { #[doc(hidden)] pub x: u8 }", &["S::x"]);
    check(
        "pub enum E { #[doc(hidden)] V(u8), W }",
        &["E::V", "E::V::0"],
    );
    check("pub trait T { #[doc(hidden)] fn f(); }", &["T::f"]);
    check("impl S { #[doc(hidden)] pub const C: u8 = 0; }", &["S::C"]);
    check("#[doc(hidden)] impl T for S {}", &["S::impl T"]);
    check("m! { #[doc(hidden)] pub struct S; }", &["m! 1"]);
}

#[test]
fn public_items_of_a_hidden_parent_are_hidden() {
    check(
        "#[doc(hidden)] impl S { pub fn f() {} fn g() {} }",
        &["S::f"],
    );
    check(
        "pub mod m { #![doc(hidden)] pub fn f() {} pub(crate) fn g() {} }",
        &["f", "m"],
    );
}

#[test]
fn deprecated_items_and_private_modules_may_be_hidden() {
    check("#[doc(hidden)] pub mod __private { pub fn f() {} }", &[]);
    check("#[doc(hidden)] #[deprecated] pub struct S(pub u8);", &[]);
    check(
        "mod m { #[deprecated] pub struct Old; pub struct New; }
         #[doc(hidden)] #[expect(deprecated)] pub use m::{New, Old};",
        &["New"],
    );
}

#[track_caller]
fn check(source: &str, names: &[&str]) {
    let expected = names.iter().map(|name| format!("a {name}")).collect();
    assert_eq!(hidden(&examples(&[("a", source)])), expected);
}

/// The hidden public items that are neither deprecated nor in a private module, as `CRATE NAME`.
fn hidden(libraries: &Libraries) -> BTreeSet<String> {
    let mut found = Found::default();
    for (library, items) in libraries {
        let scope = Scope {
            library,
            ..Scope::default()
        };
        for item in items {
            found.item(item, scope);
        }
    }
    for (line, original) in found.earlier_names {
        if !found.deprecated.contains(&original) {
            found.hidden.insert(line);
        }
    }
    found.hidden
}

/// The properties that an item passes on to its members.
#[derive(Clone, Copy, Default)]
struct Scope<'a> {
    library: &'a str,
    is_hidden: bool,
    is_deprecated: bool,
}

impl Scope<'_> {
    fn with(mut self, attributes: &[Attribute]) -> Self {
        self.is_hidden |= lists(attributes).any(|it| HIDDEN.is_match(&it));
        self.is_deprecated |= attributes.iter().any(|it| it.path().is_ident("deprecated"));
        self
    }
}

static HIDDEN: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\bdoc ?\(([^)]*, )?hidden\b").unwrap());

/// The attributes of the form `name(..)`, as text.
fn lists(attributes: &[Attribute]) -> impl Iterator<Item = String> {
    let lists = attributes
        .iter()
        .filter_map(|it| it.meta.require_list().ok());
    lists.map(|it| format!("{}({})", last(&it.path), it.tokens))
}

fn last(path: &syn::Path) -> String {
    path.segments.last().unwrap().ident.to_string()
}

#[derive(Default)]
struct Found {
    hidden: BTreeSet<String>,
    deprecated: BTreeSet<String>,
    /// Hidden re-exports with `#[expect(deprecated)]`, each with the name of its item.
    earlier_names: Vec<(String, String)>,
}

impl Found {
    fn add(&mut self, name: String, scope: Scope<'_>) {
        if scope.is_deprecated {
            self.deprecated.insert(name);
        } else if scope.is_hidden {
            self.hidden.insert(format!("{} {name}", scope.library));
        }
    }

    fn item(&mut self, item: &Item, scope: Scope<'_>) {
        let (attributes, visibility, name) = match item {
            Item::Const(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Enum(it) => (&it.attrs, &it.vis, &it.ident),
            Item::ExternCrate(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Fn(it) => (&it.attrs, &it.vis, &it.sig.ident),
            Item::Mod(it) if it.ident != PRIVATE => (&it.attrs, &it.vis, &it.ident),
            Item::Static(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Struct(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Trait(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Type(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Union(it) => (&it.attrs, &it.vis, &it.ident),
            Item::Impl(it) => return self.implementation(it, scope),
            Item::Macro(it) => return self.macro_item(it, scope.with(&it.attrs)),
            Item::Use(it) if is_public(&it.vis) => return self.export(it, scope.with(&it.attrs)),
            _ => return,
        };
        let scope = scope.with(attributes);
        if let Item::Mod(module) = item {
            for item in module.content.iter().flat_map(|(_, items)| items) {
                self.item(item, scope);
            }
        }
        if !is_public(visibility) {
            return;
        }
        self.add(name.to_string(), scope);
        match item {
            Item::Struct(it) => {
                let fields = it.fields.iter().filter(|it| is_public(&it.vis));
                self.fields(&name.to_string(), fields, scope);
            }
            Item::Enum(it) => {
                for variant in &it.variants {
                    let name = format!("{name}::{}", variant.ident);
                    let scope = scope.with(&variant.attrs);
                    self.fields(&name, variant.fields.iter(), scope);
                    self.add(name, scope);
                }
            }
            Item::Trait(it) => self.trait_members(it, scope),
            _ => {}
        }
    }

    fn fields<'a>(
        &mut self,
        owner: &str,
        fields: impl Iterator<Item = &'a Field>,
        scope: Scope<'_>,
    ) {
        for (index, field) in fields.enumerate() {
            let name = field.ident.as_ref().map(ToString::to_string);
            let name = name.unwrap_or_else(|| index.to_string());
            self.add(format!("{owner}::{name}"), scope.with(&field.attrs));
        }
    }

    fn trait_members(&mut self, item: &ItemTrait, scope: Scope<'_>) {
        for member in &item.items {
            let (attributes, name) = match member {
                TraitItem::Const(it) => (&it.attrs, &it.ident),
                TraitItem::Fn(it) => (&it.attrs, &it.sig.ident),
                TraitItem::Type(it) => (&it.attrs, &it.ident),
                _ => continue,
            };
            self.add(format!("{}::{name}", item.ident), scope.with(attributes));
        }
    }

    fn implementation(&mut self, item: &ItemImpl, mut scope: Scope<'_>) {
        let owner = match &*item.self_ty {
            Type::Path(it) => last(&it.path),
            _ => "_".to_owned(),
        };
        if let Some((path, _)) = &item.trait_ {
            // The private types of a hidden module implement traits too.
            scope.is_hidden = false;
            return self.add(
                format!("{owner}::impl {}", last(path)),
                scope.with(&item.attrs),
            );
        }
        let scope = scope.with(&item.attrs);
        for member in &item.items {
            let (attributes, name) = match member {
                ImplItem::Const(it) if is_public(&it.vis) => (&it.attrs, &it.ident),
                ImplItem::Fn(it) if is_public(&it.vis) => (&it.attrs, &it.sig.ident),
                _ => continue,
            };
            self.add(format!("{owner}::{name}"), scope.with(attributes));
        }
    }

    fn export(&mut self, item: &ItemUse, scope: Scope<'_>) {
        // `#[deprecated]` has no effect on a re-export, so its item must have it.
        let is_earlier = lists(&item.attrs).any(|it| it.starts_with("expect(deprecated"));
        for mut import in imports(&item.tree, &[]) {
            let name = import
                .name
                .unwrap_or_else(|| import.path.join("::") + "::*");
            if is_earlier && scope.is_hidden {
                let line = format!("{} {name}", scope.library);
                self.earlier_names.push((line, import.path.pop().unwrap()));
            } else {
                self.add(name, scope);
            }
        }
    }

    /// Macros are not expanded, so the attributes in their tokens are numbered instead.
    fn macro_item(&mut self, item: &syn::ItemMacro, mut scope: Scope<'_>) {
        let name = item.ident.as_ref().map(ToString::to_string);
        let name = name.unwrap_or_else(|| last(&item.mac.path));
        if item
            .attrs
            .iter()
            .any(|it| it.path().is_ident("macro_export"))
        {
            self.add(format!("{name}!"), scope);
        }
        scope.is_hidden = true;
        for number in 1..=HIDDEN.find_iter(&item.mac.tokens.to_string()).count() {
            self.add(format!("{name}! {number}"), scope);
        }
    }
}
