//! File content that is either text or bytes.

use std::{
    fmt,
    hash::{Hash, Hasher},
};

/// File content as text or bytes. It converts to and from the bytes of an [`ArtifactFile`](crate::ArtifactFile).
#[derive(Clone)]
pub enum ArtifactContent {
    /// UTF-8 text.
    Text(String),
    /// Bytes that are not UTF-8.
    Binary(Vec<u8>),
}

impl ArtifactContent {
    /// The content as bytes.
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) => text.as_bytes(),
            Self::Binary(bytes) => bytes,
        }
    }

    /// The content as text; `None` if it is binary.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Binary(_) => None,
        }
    }

    /// Length in bytes.
    pub fn len(&self) -> usize {
        self.as_bytes().len()
    }

    /// Whether the content is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Compares the bytes.
impl PartialEq for ArtifactContent {
    fn eq(&self, other: &Self) -> bool {
        self.as_bytes() == other.as_bytes()
    }
}

impl Eq for ArtifactContent {}

impl Hash for ArtifactContent {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_bytes().hash(state);
    }
}

impl From<String> for ArtifactContent {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for ArtifactContent {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

/// Valid UTF-8 becomes text.
impl From<Vec<u8>> for ArtifactContent {
    fn from(bytes: Vec<u8>) -> Self {
        match String::from_utf8(bytes) {
            Ok(text) => Self::Text(text),
            Err(error) => Self::Binary(error.into_bytes()),
        }
    }
}

impl From<ArtifactContent> for Vec<u8> {
    fn from(content: ArtifactContent) -> Self {
        match content {
            ArtifactContent::Text(text) => text.into_bytes(),
            ArtifactContent::Binary(bytes) => bytes,
        }
    }
}

/// Shows the length only, because the content may be a key.
impl fmt::Debug for ArtifactContent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self {
            Self::Text(_) => "text",
            Self::Binary(_) => "binary",
        };
        write!(f, "{} bytes of {kind}", self.len())
    }
}
