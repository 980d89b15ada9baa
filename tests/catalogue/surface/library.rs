//! Finds the definitions of names in the workspace's libraries.
//!
//! Parsing all files takes ten seconds, so a module is parsed when it is first needed.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    path::{Path, PathBuf},
    rc::Rc,
};

use cargo_metadata::MetadataCommand;
use quote::ToTokens as _;
use regex::Regex;
use syn::{Attribute, Item, ItemImpl, Meta, Token, Type, Visibility, punctuated::Punctuated};

use super::imports::{Import, imports};
use crate::{collect, read, root};

/// The path of a module or an item, from the name of its crate on.
pub(super) type ItemPath = Vec<String>;

pub(super) struct Libraries {
    /// The folder with the `lib.rs` of each crate.
    folders: BTreeMap<String, PathBuf>,
    /// The modules that have an `impl` block without a trait, by the name of its type.
    impls: BTreeMap<String, Vec<ItemPath>>,
    parsed: RefCell<BTreeMap<ItemPath, Rc<[Item]>>>,
}

impl Libraries {
    pub(super) fn of_workspace() -> Self {
        let mut command = MetadataCommand::new();
        let command = command.manifest_path(root().join("Cargo.toml")).no_deps();
        let metadata = command.exec().expect("cargo describes the workspace");
        let targets = metadata.packages.iter().flat_map(|it| &it.targets);
        let folders: BTreeMap<String, PathBuf> = targets
            .filter(|it| it.is_lib() && it.src_path.ends_with("src/lib.rs"))
            .map(|it| (it.name.clone(), it.src_path.with_file_name("").into()))
            .collect();
        let header = Regex::new(r"\nimpl(?:<.*?>)? (?:\w+::)*(\w+)(?:<.*>)?(?: \{|\n)").unwrap();
        let mut impls: BTreeMap<String, Vec<ItemPath>> = BTreeMap::new();
        for (name, folder) in &folders {
            let mut files = Vec::new();
            collect(folder, "rs", &mut files);
            for file in files {
                for found in header.captures_iter(&read(&file)) {
                    let module = module_of(name, file.strip_prefix(folder).unwrap());
                    impls.entry(found[1].to_owned()).or_default().push(module);
                }
            }
        }
        Self {
            folders,
            impls,
            parsed: RefCell::default(),
        }
    }

    /// The items of a module. Any other path has none.
    pub(super) fn items(&self, module: &[String]) -> Rc<[Item]> {
        if let Some(items) = self.parsed.borrow().get(module) {
            return items.clone();
        }
        let items: Rc<[Item]> = self.load(module).into();
        let mut parsed = self.parsed.borrow_mut();
        parsed.insert(module.to_vec(), items.clone());
        items
    }

    fn load(&self, module: &[String]) -> Vec<Item> {
        let folder = &self.folders[&module[0]];
        let (name, parent) = module.split_last().unwrap();
        if parent.is_empty() {
            return parse(&folder.join("lib.rs"));
        }
        let siblings = self.items(parent);
        let declared = siblings.iter().find_map(|item| match item {
            Item::Mod(it) if it.ident == name => Some(it),
            _ => None,
        });
        match declared.map(|it| &it.content) {
            None => Vec::new(),
            Some(Some((_, items))) => items.clone(),
            Some(None) => parse(&folder.join(module[1..].join("/") + ".rs")),
        }
    }

    /// The item at `path`, unless a macro generates it.
    pub(super) fn item(&self, path: &[String]) -> Option<Item> {
        let (name, module) = path.split_last()?;
        let items = (!module.is_empty()).then(|| self.items(module))?;
        let is_named = |item: &&Item| declaration(item).is_some_and(|it| it.name == *name);
        items.iter().find(is_named).cloned()
    }

    /// The `impl` blocks without a trait of the type at `path`.
    pub(super) fn impls(&self, path: &[String]) -> Vec<ItemImpl> {
        let modules = self.impls.get(&path[path.len() - 1]).into_iter().flatten();
        let mut blocks = Vec::new();
        for module in modules.filter(|module| module[0] == path[0]) {
            for item in self.items(module).iter() {
                if let Item::Impl(block) = item
                    && block.trait_.is_none()
                    && self.resolve_type(module, &block.self_ty).as_deref() == Some(path)
                {
                    blocks.push(block.clone());
                }
            }
        }
        blocks
    }

    pub(super) fn resolve_type(&self, module: &[String], written: &Type) -> Option<ItemPath> {
        let Type::Path(written) = written else {
            return None;
        };
        let segments = written.path.segments.iter();
        let path: Vec<String> = segments.map(|it| it.ident.to_string()).collect();
        self.resolve(module, &path)
    }

    /// Where the item that `module` calls `path` is defined. An item of another workspace has no such place.
    pub(super) fn resolve(&self, module: &[String], path: &[String]) -> Option<ItemPath> {
        let mut place = module.to_vec();
        for (index, name) in path.iter().enumerate() {
            let is_last = index + 1 == path.len();
            match name.as_str() {
                "crate" => place.truncate(1),
                "super" => drop(place.pop()),
                "self" => {}
                _ if index == 0 && !is_last && self.folders.contains_key(name) => {
                    place = vec![name.clone()];
                }
                _ => place = self.look_up(module, &place, name, is_last)?,
            }
        }
        Some(place)
    }

    /// What `name` is in `module`, as seen from the module `user`.
    fn look_up(
        &self,
        user: &[String],
        module: &[String],
        name: &str,
        is_last: bool,
    ) -> Option<ItemPath> {
        let own = [module, &[name.to_owned()]].concat();
        let item = self.item(&own);
        // A module may share its name with a function that it exports.
        if matches!(item, Some(Item::Mod(_))) && !is_last {
            return Some(own);
        }
        let mut globs = Vec::new();
        for item in self.items(module).iter() {
            let Item::Use(import) = item else { continue };
            if matches!(import.vis, Visibility::Inherited) && !user.starts_with(module) {
                continue;
            }
            for Import { path, name: alias } in imports(&import.tree, &[]) {
                let is_of_child = || self.item(&[module, &path[..1]].concat()).is_some();
                // In `use serde;` and `use serde::serde;`, the first name is that of a crate.
                let is_circular = path[0] == name && (path.len() == 1 || !is_last);
                match alias {
                    None if is_public(&import.vis) && is_of_child() => globs.push(path),
                    Some(alias) if alias == name && !is_circular => {
                        return self.resolve(module, &path);
                    }
                    _ => {}
                }
            }
        }
        if item.is_some() {
            return Some(own);
        }
        let mut found = globs.into_iter().filter_map(|mut path| {
            path.push(name.to_owned());
            self.resolve(module, &path)
        });
        // What is left is a type that a macro generates, or the name of another crate.
        let found = found.find(|path| self.item(path).is_some());
        found.or(is_last.then_some(own))
    }
}

fn module_of(library: &str, file: &Path) -> ItemPath {
    let parts = file.with_extension("");
    let parts = parts.iter().map(|it| it.to_string_lossy().into_owned());
    let parts = parts.filter(|it| it != "lib");
    [library.to_owned()].into_iter().chain(parts).collect()
}

pub(super) fn parse(file: &Path) -> Vec<Item> {
    let parsed = syn::parse_file(without_tests(&read(file)));
    let parsed = parsed.unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    parsed.items
}

pub(super) fn without_tests(source: &str) -> &str {
    let split = source.split_once("\n#[cfg(test)]\nmod tests {");
    split.map_or(source, |(code, _)| code)
}

/// What the kinds of named items have in common.
pub(super) struct Declaration<'a> {
    pub(super) name: String,
    pub(super) visibility: &'a Visibility,
    pub(super) attributes: &'a [Attribute],
}

pub(super) fn declaration(item: &Item) -> Option<Declaration<'_>> {
    let (name, visibility, attributes) = match item {
        Item::Const(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Enum(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Fn(it) => (&it.sig.ident, &it.vis, &it.attrs),
        Item::Mod(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Struct(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Trait(it) => (&it.ident, &it.vis, &it.attrs),
        Item::Type(it) => (&it.ident, &it.vis, &it.attrs),
        _ => return None,
    };
    Some(Declaration {
        name: name.to_string(),
        visibility,
        attributes,
    })
}

pub(super) fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// The options in all attributes of one name, such as `long` and `short = 'v'` in `#[arg(..)]`.
pub(super) struct Options(Vec<Meta>);

impl Options {
    pub(super) fn of(attributes: &[Attribute], name: &str) -> Self {
        let named = attributes.iter().filter(|it| it.path().is_ident(name));
        let lists = named.filter_map(|it| it.meta.require_list().ok());
        let parser = Punctuated::<Meta, Token![,]>::parse_terminated;
        let options = lists.flat_map(|list| list.parse_args_with(parser).expect(name));
        Self(options.collect())
    }

    pub(super) fn has(&self, name: &str) -> bool {
        let mut names = self.0.iter().filter_map(|it| it.path().segments.last());
        names.any(|it| it.ident == name)
    }

    /// The values of an option, without their quotes.
    pub(super) fn values(&self, name: &str) -> Vec<String> {
        let pairs = self.0.iter().filter_map(|it| it.require_name_value().ok());
        pairs
            .filter(|pair| pair.path.is_ident(name))
            .map(|pair| pair.value.to_token_stream().to_string())
            .map(|value| value.trim_matches(['"', '\'']).to_owned())
            .collect()
    }

    /// The value of the option `rename`, or else `default`; and the aliases.
    pub(super) fn names(&self, rename: &str, default: String) -> Vec<String> {
        let name = self.values(rename).pop().unwrap_or(default);
        [
            vec![name],
            self.values("alias"),
            self.values("visible_alias"),
        ]
        .concat()
    }
}
