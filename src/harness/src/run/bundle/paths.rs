//! Takes the paths of this machine out of a report.

use std::{
    env,
    path::{self, Path},
};

use readable::quoted;
use regex::Regex;

/// Patterns of folders, each with what is written in its place.
pub(super) struct LocalPaths(Vec<(Regex, &'static str)>);

impl LocalPaths {
    /// For the failure in `folder`.
    pub(super) fn new(folder: &Path) -> Self {
        let escaped = |path: &Path| regex::escape(&path.to_string_lossy());
        let folder = escaped(&path::absolute(folder).unwrap_or_default());
        let alias = escaped(&env::temp_dir().components().collect::<path::PathBuf>());
        let mut patterns = vec![
            (format!("{folder}/(?:[^/\\s]+/)*?nodes/"), "nodes/"),
            // A long path of a node has a short alias.
            (format!("(?:/tmp|{alias})/trellis-[0-9a-f]{{8}}/"), "nodes/"),
            (format!("{folder}/"), ""),
        ];
        for (path, short) in [(env::current_dir().ok(), ""), (env::home_dir(), "~/")] {
            // A folder such as `/` or `/app` says nothing about the machine, and may be part of a URL.
            let path = path.filter(|it| it.components().count() > 2);
            patterns.extend(path.map(|it| (format!("{}/", escaped(&it)), short)));
        }
        let compiled = |(pattern, short): (String, _)| Some((Regex::new(&pattern).ok()?, short));
        Self(patterns.into_iter().filter_map(compiled).collect())
    }

    pub(super) fn shortened(&self, text: &str) -> String {
        self.replaced(text, "")
    }

    /// A command `line` for a shell in the folder of the failure. Its paths are absolute, since the program may change its folder.
    pub(super) fn command_from_here(&self, line: &str) -> String {
        const HERE: &str = "\u{1}";
        let Some(words) = shlex::split(line) else {
            return self.shortened(line);
        };
        let part = |it: &str| match it {
            "" => String::new(),
            _ => quoted(it),
        };
        let words = words.iter().map(|word| {
            let marked = self.replaced(word, HERE);
            if !marked.contains(HERE) {
                return quoted(&marked);
            }
            let parts: Vec<String> = marked.split(HERE).map(part).collect();
            parts.join(r#""$PWD"/"#)
        });
        words.collect::<Vec<_>>().join(" ")
    }

    /// Puts `mark` before each path that is relative now.
    fn replaced(&self, text: &str, mark: &str) -> String {
        let mut text = text.to_owned();
        for (pattern, short) in &self.0 {
            let mark = if short.starts_with('~') { "" } else { mark };
            text = pattern.replace_all(&text, format!("{mark}{short}")).into();
        }
        text
    }

    /// The same as [`Self::shortened`] for a command `line`, in which a path may be quoted in parts.
    pub(super) fn shortened_command(&self, line: &str) -> String {
        let words = shlex::split(line).map(|words| {
            let words: Vec<String> = words.iter().map(|word| self.shortened(word)).collect();
            shlex::try_join(words.iter().map(String::as_str))
        });
        words
            .and_then(Result::ok)
            .unwrap_or_else(|| self.shortened(line))
    }
}
