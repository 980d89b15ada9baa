//! Reads a YAML file of another project by dotted paths, whatever its tags and its other values are.

use std::rc::Rc;

use super::{
    edit,
    inline::Inline,
    tree::{Kind, Node},
};

/// A parsed YAML or JSON text.
pub struct Document<'a> {
    text: &'a str,
    root: Rc<Node>,
}

impl<'a> Document<'a> {
    /// Parses a text with one document.
    ///
    /// # Errors
    /// The message of the parser.
    pub fn parse(text: &'a str) -> Result<Self, String> {
        let root = Node::parse(text)?;
        Ok(Self { text, root })
    }

    /// Whether it has a value at `path`.
    pub fn has(&self, path: &str) -> bool {
        self.at(path).is_some()
    }

    /// The text of the scalar at `path`, without its quotes.
    pub fn scalar(&self, path: &str) -> Option<&str> {
        self.at(path)?.scalar()
    }

    /// The keys of the map at `path`, or the indexes of the list.
    pub fn keys(&self, path: &str) -> Vec<String> {
        match self.at(path).map(|node| &node.kind) {
            Some(Kind::Map(entries)) => {
                let keys = entries.iter().filter_map(|(key, _)| key.scalar());
                keys.map(str::to_owned).collect()
            }
            Some(Kind::List(items)) => (0..items.len()).map(|it| it.to_string()).collect(),
            _ => Vec::new(),
        }
    }

    /// The paths of all its values.
    pub fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        super::paths(&self.root, "", &mut paths);
        paths
    }

    /// Its text, with the YAML that `read` gives for each `!include FILE` in place of that.
    ///
    /// # Errors
    /// That of `read`, or an included text that is not YAML.
    pub fn with_includes(
        &self,
        read: &dyn Fn(&str) -> Result<String, String>,
    ) -> Result<String, String> {
        let mut text = self.text.to_owned();
        // From the end, so that the positions of the other values stay valid.
        for node in self.root.descendants().into_iter().rev() {
            let (Some(tag), Kind::Scalar(file, _)) = (node.tag.clone(), &node.kind) else {
                continue;
            };
            if self.text[tag.clone()] != *"!include" {
                continue;
            }
            let included = read(file)?;
            let root = Node::parse(&included)
                .map_err(|reason| format!("{file} is not valid YAML: {reason}"))?;
            let inline = Inline::verbatim(&included);
            text.replace_range(node.range.clone(), &inline.value(&root, node.in_flow));
            text.replace_range(tag, inline.tag(&root).unwrap_or_default());
        }
        Ok(text)
    }

    fn at(&self, path: &str) -> Option<&Node> {
        Some(edit::find(&self.root, path).ok()??.pop()?.resolved())
    }
}
