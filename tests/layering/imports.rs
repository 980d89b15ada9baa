//! The names that a `use` item brings into its module.

use syn::UseTree;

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
