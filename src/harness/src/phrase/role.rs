//! References to nodes by a role or a kind of their application file.

/// A node by a role or a kind of its application file: `the primary node`, `the former primary node`, `a replica node`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoleRef<'a> {
    pub(crate) article: Article,
    /// Its name, such as `leader`.
    pub word: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Article {
    The,
    TheFormer,
    Any,
}

impl<'a> RoleRef<'a> {
    /// The reference that these `words` are.
    pub(crate) fn of(words: impl Iterator<Item = &'a str>) -> Option<Self> {
        let (article, word) = match words.collect::<Vec<_>>()[..] {
            ["the", word, "node"] => (Article::The, word),
            ["the", "former", word, "node"] => (Article::TheFormer, word),
            ["a" | "an", word, "node"] => (Article::Any, word),
            _ => return None,
        };
        Some(Self { article, word })
    }

    /// Whether it is the one node that has the role now.
    pub fn is_holder(&self) -> bool {
        self.article == Article::The
    }

    /// Whether it is any node that has the role now.
    pub fn is_any(&self) -> bool {
        self.article == Article::Any
    }
}
