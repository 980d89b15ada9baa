//! The supported Rust API: each path of the facade and of cfgsync, and each public member that is not hidden.
//!
//! It reads the sources, so it sees neither the traits that a type implements nor what a macro generates.

use std::{cmp::Reverse, collections::BTreeMap, slice, sync::LazyLock};

use quote::{ToTokens, quote};
use regex::Regex;
use syn::{Attribute, Fields, FnArg, ImplItem, Item, ReceiverKind, Signature, TraitItem};

use super::{
    imports::{Import, imports},
    library::{ItemPath, Libraries, Options, declaration, is_public},
};

const CFGSYNC_CRATES: [&str; 4] = [
    "cfgsync_adapter",
    "cfgsync_artifacts",
    "cfgsync_core",
    "cfgsync_runtime",
];

/// cfgsync has no facade. These are the names that its documentation shows, and those that its traits need.
const CFGSYNC_NAMES: &[&str] = &[
    "ArtifactFile",
    "ArtifactOutputMap",
    "ArtifactSet",
    "BundleConfigSource",
    "CachedSnapshotMaterializer",
    "CfgsyncClient",
    "CfgsyncServerConfig",
    "CfgsyncServerState",
    "CfgsyncServingMode",
    "ConfigResolution",
    "Deployment",
    "DeploymentAdapter",
    "DynCfgsyncError",
    "Expected",
    "FileMode",
    "MaterializingConfigSource",
    "NodeArtifacts",
    "NodeArtifactsBundle",
    "NodeArtifactsCatalog",
    "NodeArtifactsMaterializer",
    "NodeArtifactsPayload",
    "NodeConfigSource",
    "NodeRegistration",
    "Nodes",
    "NotReady",
    "RegisterError",
    "RegisterOutcome",
    "RegistrationOverview",
    "RegistrationPayload",
    "RegistrationRecord",
    "RegistrationSnapshot",
    "RegistrationSnapshotMaterializer",
    "ServeError",
    "SnapshotConfigSource",
    "StaticConfigSource",
    "TypedRegistration",
    "build_cfgsync_router",
    "fetch_and_write_artifacts",
    "fetch_and_write_with",
    "register_and_fetch_artifacts",
    "run_cfgsync_client_from_env",
    "serve_cfgsync",
    "serve_cfgsync_from_config",
    "serve_snapshot_cfgsync",
];

/// A public path, and the place of its definition.
struct Export {
    path: String,
    definition: Option<ItemPath>,
}

pub(super) fn lines(libraries: &Libraries) -> Vec<String> {
    let mut all = exports(libraries, &["trellis".to_owned()], "trellis");
    for library in CFGSYNC_CRATES {
        let names = public_names(libraries, &[library.to_owned()]).into_iter();
        let supported = names.filter(|(name, _)| CFGSYNC_NAMES.contains(&name.as_str()));
        all.extend(supported.map(|(name, definition)| Export {
            path: format!("{library}::{name}"),
            definition,
        }));
    }
    // An item with several paths has its members at the deepest one, which is that of its layer.
    all.sort_by_key(|it| (Reverse(it.path.matches("::").count()), it.path.clone()));
    let mut first_paths = BTreeMap::new();
    let mut lines = Vec::new();
    for Export { path, definition } in all {
        let Some(definition) = definition else {
            lines.push(path);
            continue;
        };
        if let Some(first) = first_paths.get(&definition) {
            lines.push(format!("{path} = {first}"));
            continue;
        }
        let item = libraries.item(&definition);
        let mut ends = item.as_ref().map_or(vec![String::new()], describe);
        let blocks = libraries.impls(&definition);
        ends.extend(blocks.iter().flat_map(|it| &it.items).filter_map(method));
        lines.extend(ends.iter().map(|end| format!("{path}{end}")));
        first_paths.insert(definition, path);
    }
    lines
}

/// All paths below a module whose own path is `prefix`.
fn exports(libraries: &Libraries, module: &[String], prefix: &str) -> Vec<Export> {
    let mut all = Vec::new();
    for (name, definition) in public_names(libraries, module) {
        let path = format!("{prefix}::{name}");
        if let Some(definition) = &definition {
            all.extend(exports(libraries, definition, &path));
        }
        all.push(Export { path, definition });
    }
    all
}

fn public_names(libraries: &Libraries, module: &[String]) -> Vec<(String, Option<ItemPath>)> {
    let mut names = Vec::new();
    for item in libraries.items(module).iter() {
        if let Item::Use(import) = item
            && is_public(&import.vis)
        {
            for Import { path, name } in imports(&import.tree, &[]) {
                let Some(name) = name else {
                    panic!("{module:?} exports all of {path:?}; name the supported items");
                };
                if is_shown(&import.attrs) {
                    names.push((name, libraries.resolve(module, &path)));
                }
            }
        } else if let Some(it) = declaration(item)
            && is_public(it.visibility)
            && is_shown(it.attributes)
        {
            let definition = [module, slice::from_ref(&it.name)].concat();
            names.push((it.name, Some(definition)));
        }
    }
    names
}

fn is_shown(attributes: &[Attribute]) -> bool {
    !Options::of(attributes, "doc").has("hidden") && !Options::of(attributes, "cfg").has("test")
}

/// What follows the path in the line of an item, and in the lines of its fields, variants or trait items.
fn describe(item: &Item) -> Vec<String> {
    let (header, members) = match item {
        Item::Struct(it) => {
            let is_open = is_exhaustive(&it.attrs) && it.fields.iter().all(|it| is_public(&it.vis));
            let mark = if is_open { "" } else { ", opaque" };
            let header = format!("struct{}{mark}", text(&it.generics));
            (header, fields(&it.fields))
        }
        Item::Enum(it) => {
            let mark = if is_exhaustive(&it.attrs) {
                ""
            } else {
                ", non-exhaustive"
            };
            let shown = it.variants.iter().filter(|it| is_shown(&it.attrs));
            let variants =
                shown.map(|it| format!("::{}: variant{}", it.ident, payload(&it.fields)));
            (
                format!("enum{}{mark}", text(&it.generics)),
                variants.collect(),
            )
        }
        Item::Trait(it) => {
            let syn::ItemTrait {
                generics,
                colon_token,
                supertraits,
                ..
            } = it;
            let header = text(&quote!(trait #generics #colon_token #supertraits));
            (header, it.items.iter().filter_map(trait_item).collect())
        }
        Item::Type(it) => (
            format!("type{} = {}", text(&it.generics), text(&it.ty)),
            Vec::new(),
        ),
        Item::Const(it) => (format!("const {}", text(&it.ty)), Vec::new()),
        Item::Fn(it) => (signature(&it.sig), Vec::new()),
        _ => ("mod".to_owned(), Vec::new()),
    };
    [vec![format!(": {header}")], members].concat()
}

fn is_exhaustive(attributes: &[Attribute]) -> bool {
    !attributes
        .iter()
        .any(|it| it.path().is_ident("non_exhaustive"))
}

fn fields(fields: &Fields) -> Vec<String> {
    let named = fields.members().zip(fields);
    named
        .filter(|(_, field)| is_public(&field.vis) && is_shown(&field.attrs))
        .map(|(name, field)| format!("::{}: field {}", text(&name), text(&field.ty)))
        .collect()
}

fn payload(fields: &Fields) -> String {
    let names = fields.iter().map(|it| &it.ident);
    let types = fields.iter().map(|it| &it.ty);
    match fields {
        Fields::Named(_) => format!(" {}", text(&quote!({ #(#names: #types),* }))),
        Fields::Unnamed(_) => text(&quote!((#(#types),*))),
        Fields::Unit => String::new(),
    }
}

fn trait_item(item: &TraitItem) -> Option<String> {
    let (attributes, name, is_provided, description) = match item {
        TraitItem::Fn(it) => (
            &it.attrs,
            &it.sig.ident,
            it.default.is_some(),
            signature(&it.sig),
        ),
        TraitItem::Type(it) => {
            let syn::TraitItemType {
                colon_token,
                bounds,
                ..
            } = it;
            let description = text(&quote!(type #colon_token #bounds));
            (&it.attrs, &it.ident, it.default.is_some(), description)
        }
        TraitItem::Const(it) => {
            let description = format!("const {}", text(&it.ty));
            (&it.attrs, &it.ident, it.default.is_some(), description)
        }
        _ => return None,
    };
    // Users have to write a required item, even if it is hidden.
    let need = if is_provided { "provided" } else { "required" };
    (!is_provided || is_shown(attributes)).then(|| format!("::{name}: {need} {description}"))
}

fn method(item: &ImplItem) -> Option<String> {
    match item {
        ImplItem::Fn(it) if is_public(&it.vis) && is_shown(&it.attrs) => {
            Some(format!("::{}: {}", it.sig.ident, signature(&it.sig)))
        }
        ImplItem::Const(it) if is_public(&it.vis) && is_shown(&it.attrs) => {
            Some(format!("::{}: const {}", it.ident, text(&it.ty)))
        }
        _ => None,
    }
}

/// A signature without the names of its parameters, which callers cannot depend on.
fn signature(signature: &Signature) -> String {
    let Signature {
        constness,
        asyncness,
        generics,
        output,
        ..
    } = signature;
    let bounds = &generics.where_clause;
    let inputs = signature.inputs.iter().map(|input| match input {
        FnArg::Receiver(it) if matches!(it.kind, ReceiverKind::Value) => quote!(self),
        FnArg::Receiver(it) => it.to_token_stream(),
        FnArg::Typed(it) => it.ty.to_token_stream(),
    });
    text(&quote!(#constness #asyncness fn #generics (#(#inputs),*) #output #bounds))
}

/// Code with the usual spacing, and with the bare names of the workspace's types.
fn text(code: &impl ToTokens) -> String {
    static REPLACEMENTS: LazyLock<[(Regex, &str); 5]> = LazyLock::new(|| {
        [
            (
                r"\b(?:crate|super|trellis_\w+|cfgsync_\w+) :: (?:[a-z_]+ :: )*",
                "",
            ),
            (r" ?, ?([>)]|$)", "$1"),
            (r"(::|[<&]) ", "$1"),
            (r" ([<>,;:])", "$1"),
            (r"([^-]>|\w) \(", "$1("),
        ]
        .map(|(pattern, replacement)| (Regex::new(pattern).unwrap(), replacement))
    });
    let mut text = code.to_token_stream().to_string();
    for (pattern, replacement) in REPLACEMENTS.iter() {
        text = pattern.replace_all(&text, *replacement).into_owned();
    }
    text
}
