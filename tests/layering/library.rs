//! The syntax trees of the workspace's libraries, with the files of their modules inlined.

use std::{collections::BTreeMap, path::Path, sync::LazyLock};

use regex::Regex;
use syn::{Attribute, Expr, Item, Lit, UseTree, Visibility, token::Brace};

use super::{metadata, read};

pub(super) const FACADE: &str = "trellis";

/// The name of the modules that carry no promise of compatibility.
pub(super) const PRIVATE: &str = "__private";

/// The items of each library, by the name under which the facade imports it.
pub(super) type Libraries = BTreeMap<String, Vec<Item>>;

pub(super) fn libraries() -> Libraries {
    let packages = metadata().packages;
    let facade = packages.iter().find(|it| it.name.as_str() == FACADE);
    let mut libraries = Libraries::new();
    for package in &packages {
        let edges = facade.expect("the facade is a crate").dependencies.iter();
        let alias = edges
            .filter(|edge| edge.name == package.name.as_str())
            .find_map(|edge| edge.rename.as_ref());
        for target in package.targets.iter().filter(|it| it.is_lib()) {
            let file = target.src_path.as_std_path();
            let mut items = parse(file).items;
            inline(&mut items, file, &file.with_file_name(""), false);
            libraries.insert(alias.unwrap_or(&target.name).replace('-', "_"), items);
        }
    }
    libraries
}

/// Libraries of one file each, from their names and sources.
pub(super) fn examples(sources: &[(&str, &str)]) -> Libraries {
    let items = |source| syn::parse_file(source).expect(source).items;
    sources
        .iter()
        .map(|&(name, source)| (name.to_owned(), items(source)))
        .collect()
}

pub(super) fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// One leaf of a `use` tree.
pub(super) struct Import {
    /// The item, or the module of a glob.
    pub(super) path: Vec<String>,
    /// The name that it gets; none for a glob.
    pub(super) name: Option<String>,
}

pub(super) fn imports(tree: &UseTree, parent: &[String]) -> Vec<Import> {
    let joined = |segment: &syn::Ident| {
        let mut path = parent.to_vec();
        path.extend((segment != "self").then(|| segment.to_string()));
        path
    };
    let (path, name) = match tree {
        UseTree::Path(it) => return imports(&it.tree, &joined(&it.ident)),
        UseTree::Group(it) => return it.items.iter().flat_map(|it| imports(it, parent)).collect(),
        UseTree::Name(it) => (joined(&it.ident), joined(&it.ident).pop()),
        UseTree::Rename(it) => (joined(&it.ident), Some(it.rename.to_string())),
        UseTree::Glob(_) => (parent.to_vec(), None),
    };
    vec![Import { path, name }]
}

/// Parsing all files takes ten seconds, so a visible module without any of these counts as empty.
static RELEVANT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"hidden[,)]|\[deprecated|__private|pub use|pub extern|mod \w+;").unwrap()
});

fn hides(attributes: &[Attribute]) -> bool {
    let mut lists = attributes
        .iter()
        .filter_map(|it| it.meta.require_list().ok());
    lists.any(|it| it.tokens.to_string().contains("hidden"))
}

fn parse(file: &Path) -> syn::File {
    syn::parse_file(&read(file)).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Reads the modules that `items` of `file` declare from `folder`.
fn inline(items: &mut [Item], file: &Path, folder: &Path, is_hidden: bool) {
    for item in items {
        let Item::Mod(module) = item else { continue };
        let is_hidden = is_hidden || hides(&module.attrs);
        let mut folder = folder.join(module.ident.to_string());
        if let Some((_, items)) = &mut module.content {
            inline(items, file, &folder, is_hidden);
            continue;
        }
        let mut source = folder.with_extension("rs");
        if let Some(path) = module.attrs.iter().find_map(explicit_path) {
            source = file.with_file_name(path);
            folder = source.with_file_name("");
        } else if !source.exists() {
            source = folder.join("mod.rs");
        }
        if !is_hidden && !RELEVANT.is_match(&read(&source)) {
            module.content = Some((Brace::default(), Vec::new()));
            continue;
        }
        let mut parsed = parse(&source);
        let is_hidden = is_hidden || hides(&parsed.attrs);
        inline(&mut parsed.items, &source, &folder, is_hidden);
        module.attrs.extend(parsed.attrs);
        module.content = Some((Brace::default(), parsed.items));
    }
}

fn explicit_path(attribute: &Attribute) -> Option<String> {
    let pair = attribute.meta.require_name_value().ok()?;
    if pair.path.is_ident("path")
        && let Expr::Lit(value) = &pair.value
        && let Lit::Str(path) = &value.lit
    {
        return Some(path.value());
    }
    None
}
