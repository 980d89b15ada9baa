//! Artifacts: the files that a node needs in order to start.

use std::{
    borrow::Cow,
    fmt,
    fs::{File, Permissions},
    io::{self, Write as _},
    os::unix::fs::PermissionsExt as _,
    path::{Component, Path, PathBuf},
};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use serde::{Deserialize, Serialize, Serializer};

use crate::FileMode;

/// A file that a node needs in order to start.
///
/// In JSON and YAML: `{"path": "node.yaml", "content": "id: 1\n"}`, with `"mode": "0600"` for a mode other than 0644 and `"encoding": "base64"` for content that is not UTF-8.
#[derive(Clone, PartialEq, Eq, Hash, Deserialize)]
#[serde(try_from = "SerializedFile<'static>")]
pub struct ArtifactFile {
    /// The path below the node's configuration folder.
    pub path: String,
    /// The content.
    pub content: Vec<u8>,
    /// The permission bits.
    pub mode: FileMode,
}

impl ArtifactFile {
    /// A file with the mode [`FileMode::PUBLIC`].
    pub fn new(path: impl Into<String>, content: impl Into<Vec<u8>>) -> Self {
        Self {
            path: path.into(),
            content: content.into(),
            mode: FileMode::PUBLIC,
        }
    }

    /// The same file with another mode.
    #[must_use]
    pub fn with_mode(self, mode: FileMode) -> Self {
        Self { mode, ..self }
    }

    /// The path relative to a folder; `None` if it is empty, absolute or has a `..`.
    pub fn relative_path(&self) -> Option<PathBuf> {
        let components = Path::new(&self.path)
            .components()
            .filter(|component| *component != Component::CurDir);
        let path: PathBuf = components
            .map(|component| match component {
                Component::Normal(name) => Some(name),
                _ => None,
            })
            .collect::<Option<_>>()?;
        (!path.is_empty()).then_some(path)
    }

    /// Writes mode and content to a new file.
    ///
    /// # Errors
    /// The error of the file system; the file may be written in part.
    pub fn write_to(&self, file: &mut File) -> io::Result<()> {
        // The mode comes first, because the content may be a key.
        file.set_permissions(Permissions::from_mode(self.mode.bits()))?;
        file.write_all(&self.content)
    }
}

/// Shows the length of the content only, because it may be a key.
impl fmt::Debug for ArtifactFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            path,
            content,
            mode,
        } = self;
        write!(f, "{path:?} (mode {mode}, {} bytes)", content.len())
    }
}

/// An [`ArtifactFile`] in JSON and YAML.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SerializedFile<'a> {
    path: Cow<'a, str>,
    content: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    encoding: Option<Encoding>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mode: Option<FileMode>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Encoding {
    Base64,
}

impl Serialize for ArtifactFile {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (content, encoding) = match str::from_utf8(&self.content) {
            Ok(text) => (text.into(), None),
            Err(_) => (BASE64.encode(&self.content).into(), Some(Encoding::Base64)),
        };
        let file = SerializedFile {
            path: self.path.as_str().into(),
            content,
            encoding,
            mode: Some(self.mode).filter(|mode| *mode != FileMode::PUBLIC),
        };
        file.serialize(serializer)
    }
}

impl TryFrom<SerializedFile<'_>> for ArtifactFile {
    type Error = String;

    fn try_from(file: SerializedFile<'_>) -> Result<Self, String> {
        let content = match file.encoding {
            None => file.content.into_owned().into_bytes(),
            Some(Encoding::Base64) => BASE64
                .decode(&*file.content)
                .map_err(|error| format!("{:?} is not Base64: {error}", file.path))?,
        };
        Ok(Self {
            path: file.path.into_owned(),
            content,
            mode: file.mode.unwrap_or(FileMode::PUBLIC),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*};
    use serde_json::json;

    use super::*;

    #[test]
    fn text_is_serialized_as_text_and_other_content_as_base64() {
        let text = ArtifactFile::new("node.yaml", "a: 1\n");
        assert_eq!(
            serde_json::to_value(&text).unwrap(),
            json!({"path": "node.yaml", "content": "a: 1\n"})
        );
        let key = ArtifactFile::new("key", vec![0xff, 0]).with_mode(FileMode::PRIVATE);
        assert_eq!(
            serde_json::to_value(&key).unwrap(),
            json!({"path": "key", "content": "/wA=", "encoding": "base64", "mode": "0600"})
        );
    }

    #[test]
    fn invalid_files_are_refused_with_the_reason() {
        for (file, reason) in [
            (
                json!({"path": "key", "content": "?", "encoding": "base64"}),
                "\"key\" is not Base64",
            ),
            (
                json!({"path": "key", "content": "", "mode": "4755"}),
                "\"4755\" is not an octal number",
            ),
            (
                json!({"path": "key", "content": "", "mod": "0600"}),
                "unknown field `mod`",
            ),
        ] {
            let error = serde_json::from_value::<ArtifactFile>(file).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }

    #[test]
    fn only_paths_below_the_folder_are_relative() {
        let relative = |path: &str| ArtifactFile::new(path, "").relative_path();
        assert_eq!(relative("./a//b"), Some("a/b".into()));
        for path in ["", ".", "/a", "../a", "a/../../b"] {
            assert_eq!(relative(path), None, "{path:?}");
        }
    }

    #[test]
    fn debug_output_has_no_content() {
        let shown = format!("{:?}", ArtifactFile::new("key", "secret"));
        assert_eq!(shown, "\"key\" (mode 0644, 6 bytes)");
    }

    proptest! {
        #[test]
        fn a_file_survives_json_and_yaml(
            path in ".*",
            content in prop_oneof![".*".prop_map(String::into_bytes), vec(any::<u8>(), 0..100)],
            mode in 0..=0o777_u32,
        ) {
            let file = ArtifactFile { path, content, mode: FileMode::new(mode).unwrap() };
            let json = serde_json::to_string(&file).unwrap();
            prop_assert_eq!(&serde_json::from_str::<ArtifactFile>(&json).unwrap(), &file);
            let yaml = serde_saphyr::to_string(&file).unwrap();
            prop_assert_eq!(&serde_saphyr::from_str::<ArtifactFile>(&yaml).unwrap(), &file);
        }
    }
}
