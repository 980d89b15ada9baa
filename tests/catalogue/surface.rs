//! The names that users rely on: `tests/surface.txt` lists the Rust API, phrases, commands, variables and keys.

#[path = "surface/api.rs"]
mod api;
#[path = "surface/commands.rs"]
mod commands;
#[path = "../layering/imports.rs"]
mod imports;
#[path = "surface/keys.rs"]
mod keys;
#[path = "surface/library.rs"]
mod library;

use std::{collections::BTreeSet, env, fs};

use regex::Regex;

use super::{collect, read, root};
use library::Libraries;

const LISTING: &str = "tests/surface.txt";
const RENEW: &str = "UPDATE_EXPECT=1 cargo test -p tests --test catalogue surface";

#[test]
fn the_listing_matches_the_code() {
    let found = surface();
    let file = root().join(LISTING);
    let mut listed: BTreeSet<String> = read(&file).lines().map(str::to_owned).collect();
    if env::var_os("UPDATE_EXPECT").is_some() {
        listed.extend(found.iter().cloned());
        fs::write(&file, text(&listed)).expect("the listing can be written");
    }
    let lost = text(listed.difference(&found));
    let new = text(found.difference(&listed));
    let mut problems = Vec::new();
    if !lost.is_empty() {
        problems.push(format!(
            "The code no longer has these lines of {LISTING}:\n{lost}\
             If the docs of the last release show one of them, restore it in the code.\n\
             Otherwise remove its line by hand, and add a row to CHANGELOG.md."
        ));
    }
    if !new.is_empty() {
        problems.push(format!(
            "{LISTING} lacks these lines:\n{new}\
             Make an internal member `pub(crate)` or `#[doc(hidden)]`.\n\
             Add what users may rely on with: {RENEW}"
        ));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n\n"));
}

fn surface() -> BTreeSet<String> {
    let libraries = Libraries::of_workspace();
    let phrases = trellis_harness::topics().into_iter();
    let phrases = phrases.map(|(phrase, _)| phrase.to_owned()).collect();
    let sections = [
        ("api", api::lines(&libraries)),
        ("command", commands::lines(&libraries)),
        ("key", keys::lines()),
        ("phrase", phrases),
        ("variable", variables()),
    ];
    let mut surface = BTreeSet::new();
    for (section, lines) in sections {
        surface.extend(lines.iter().map(|line| format!("{section} {line}")));
    }
    surface
}

/// The environment variables that the product names in quotes, in its code or in a shipped file.
fn variables() -> Vec<String> {
    let quoted =
        Regex::new(r#"["']((?:TRELLIS|CFGSYNC|PROJECTION|CUCUMBER)_[A-Z_]*[A-Z])["']"#).unwrap();
    let mut files = Vec::new();
    for (folder, extension) in [("src", "rs"), ("src", "toml"), ("steps", "rs")] {
        collect(&root().join(folder), extension, &mut files);
    }
    let mut variables = Vec::new();
    for file in files {
        let parts = file.strip_prefix(root()).unwrap().with_extension("");
        if parts.iter().any(|it| it == "tests" || it == "benches") {
            continue;
        }
        let source = read(&file);
        let code = library::without_tests(&source);
        variables.extend(quoted.captures_iter(code).map(|it| it[1].to_owned()));
    }
    variables.retain(|name| !name.contains("_TEST_"));
    variables
}

fn text<'a>(lines: impl IntoIterator<Item = &'a String>) -> String {
    lines.into_iter().flat_map(|line| [line, "\n"]).collect()
}
