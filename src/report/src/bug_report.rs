//! Writes the `report.md` of a failure, and decides which of the user's files may go beside it.

use std::{fs, io, path::Path};

use readable::{
    markdown::{block, code},
    masked_source,
};
use regex::regex;

/// A report in Markdown that can be pasted into a bug tracker.
#[derive(Debug)]
pub struct BugReport(String);

impl BugReport {
    /// Begins a report. The title is shown as code, because it contains the user's text.
    pub fn new(title: &str) -> Self {
        Self(format!("# {}\n", code(title)))
    }

    /// Adds Markdown of our own.
    pub fn paragraph(&mut self, markdown: &str) {
        self.0.extend(["\n", markdown, "\n"]);
    }

    /// Adds `content` as a block of code below an introduction. Empty content adds nothing.
    pub fn section(&mut self, introduction: &str, language: &str, content: &str) {
        if !content.is_empty() {
            self.paragraph(introduction);
            self.0.extend(["\n", &block(language, content)]);
        }
    }

    /// Saves the report as `report.md` in `folder`.
    pub fn save_in(&self, folder: &Path) -> io::Result<()> {
        fs::write(folder.join("report.md"), &self.0)
    }
}

/// Whether the name or the permissions of a file suggest that its owner would not publish it.
///
/// The permissions do so if fewer users can read the file than one with the `usual_mode`.
pub fn looks_private(path: &Path, mode: u32, usual_mode: u32) -> bool {
    let secret_name = regex!(
        r"(?i)^\.|secret|passw|token|credential|keystore|mnemonic|api.?key|kubeconfig|^id_(?:rsa|dsa|ecdsa|ed25519)|^auth\.json|\.tfstate|\.tfvars|(?:key|\.env|\.p12|\.pfx|\.jks|\.kdbx)$"
    );
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    usual_mode & !mode & 0o044 != 0 || secret_name.is_match(&name)
}

/// Whether a file contains a secret that masking would not remove.
pub fn has_unmaskable_secret(bytes: &[u8]) -> bool {
    if let Ok(text) = str::from_utf8(bytes) {
        return text.contains("PRIVATE KEY-----");
    }
    let text = String::from_utf8_lossy(bytes);
    masked_source(&text) != text
}
