//! Checks the documentation against the code: the step catalogue, excerpts, links, paths and test names.
//!
//! `UPDATE_EXPECT=1 cargo test -p tests --test catalogue` renews the catalogue.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

#[path = "catalogue/parts.rs"]
mod parts;
#[path = "catalogue/render.rs"]
mod render;
#[path = "catalogue/sources.rs"]
mod sources;
#[path = "catalogue/surface.rs"]
mod surface;

use parts::{PARTS, PROJECTION};
use sources::{modules, parameters, step_files};

// The phrases register themselves.
use trellis as _;

const REFERENCE: &str = "docs/src/reference";
const OVERVIEW: &str = "steps.md";
const RENEW: &str = "UPDATE_EXPECT=1 cargo test -p tests --test catalogue";

/// The folders in which paths of the book begin.
const OUR_FOLDERS: &[&str] = &[
    "src/",
    "steps/",
    "features/",
    "fixtures/",
    "tests/",
    "docs/",
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

#[test]
fn every_step_has_a_description_and_one_attribute() {
    let mut owners: BTreeMap<String, String> = BTreeMap::new();
    for step in modules().into_iter().flat_map(|module| module.steps) {
        let name = &step.name;
        assert!(!step.doc.is_empty(), "the step {name} has no doc comment");
        let [expression] = step.expressions.as_slice() else {
            panic!("the step {name} has more than one attribute; one is for all keywords");
        };
        let other = owners.insert(expression.clone(), name.clone());
        assert_eq!(other, None, "{expression:?} is defined twice");
    }
    assert!(owners.len() > 40, "too few steps");
}

/// `tests/twins` requires red twins of each `then`, so no assertion may hide behind another attribute.
#[test]
fn exactly_the_asserting_steps_return_a_verdict() {
    let steps = modules().into_iter().flat_map(|module| module.steps);
    let (asserting, others): (Vec<_>, Vec<_>) = steps.partition(|step| step.asserts);
    let wrong = asserting.iter().chain(&others);
    let wrong = wrong.filter(|step| step.asserts != step.returns_verdict);
    let wrong: Vec<&String> = wrong.flat_map(|step| &step.expressions).collect();
    assert!(
        wrong.is_empty(),
        "a step that asserts is a `then` and returns `Verdict`, and no other step does: {wrong:#?}"
    );
    assert!(asserting.len() > 40, "too few asserting steps");
}

/// Editors read the sources as text, and cannot read raw strings. `just editor` tests the extension itself.
#[test]
fn editors_find_all_steps_and_parameter_types() {
    let settings = read(&root().join(".vscode/settings.json"));
    for pattern in [
        "src/harness/src/phrase/**/*.rs",
        "steps/src/**/*.rs",
        "features/**/*.feature",
    ] {
        assert!(settings.contains(pattern), "{pattern} is not in {settings}");
    }
    for file in step_files() {
        let text = read(&file);
        let is_raw = |line: &&str| {
            ["regex = r\"", "regex = r#"]
                .iter()
                .any(|raw| line.contains(raw))
        };
        let raw = text.lines().find(is_raw);
        assert_eq!(raw, None, "{}", file.display());
    }
}

#[test]
fn every_step_module_is_in_one_part_under_a_heading_of_its_own() {
    let modules = modules();
    let mut found: Vec<&str> = modules.iter().map(|it| it.title.as_str()).collect();
    let mut listed: Vec<&str> = PARTS
        .iter()
        .chain([&PROJECTION])
        .flat_map(|it| it.modules)
        .copied()
        .collect();
    found.sort_unstable();
    listed.sort_unstable();
    assert_eq!(
        found, listed,
        "tests/catalogue/parts.rs must list the title of each step module once"
    );
    let mut seen = BTreeSet::new();
    for title in found {
        assert!(seen.insert(title), "{title} is a heading twice");
    }
}

#[test]
fn each_shipped_phrase_is_in_the_part_of_its_topic() {
    let mut titles = BTreeMap::new();
    for module in modules() {
        let part = PARTS.iter().find(|it| it.modules.contains(&&*module.title));
        let phrases = module.steps.into_iter().flat_map(|step| step.expressions);
        titles.extend(phrases.map(|phrase| (phrase, part.map(|it| it.title))));
    }
    let mut topics = trellis_harness::topics();
    for (phrase, topic) in &topics {
        assert_eq!(titles[*phrase], Some(*topic), "{phrase}");
    }
    topics.dedup_by_key(|(_, topic)| *topic);
    let topics: Vec<&str> = topics.into_iter().map(|(_, topic)| topic).collect();
    let parts: Vec<&str> = PARTS.iter().map(|it| it.title).collect();
    assert_eq!(topics, parts);
}

#[test]
fn the_catalogue_matches_the_step_sources() {
    let modules = modules();
    let parameters = parameters();
    assert_generated(
        &format!("{REFERENCE}/{OVERVIEW}"),
        &render::overview(&parameters),
    );
    for part in PARTS {
        let page = render::topic(part, &modules, &parameters, OVERVIEW);
        assert_generated(&format!("{REFERENCE}/{}", part.file), &page);
    }
    let overview = format!("../../{REFERENCE}/{OVERVIEW}");
    let page = render::topic(&PROJECTION, &modules, &parameters, &overview);
    assert_generated(
        &format!("fixtures/projection-cluster/{}", PROJECTION.file),
        &page,
    );
}

fn assert_generated(file: &str, text: &str) {
    let expected =
        format!("<!-- Generated from the step sources; renew it with: {RENEW} -->\n\n{text}");
    let path = root().join(file);
    let found = fs::read_to_string(&path).unwrap_or_default();
    // The steps include the catalogue, so writing it builds them again.
    if std::env::var_os("UPDATE_EXPECT").is_some() && found != expected {
        return fs::write(&path, &expected).expect("the catalogue can be written");
    }
    let differs = expected
        .lines()
        .zip(found.lines().chain(std::iter::repeat("")))
        .find(|(expected, found)| expected != found);
    assert!(
        expected == found,
        "{file} differs from the step sources; regenerate it with: {RENEW}\nthe first difference: {differs:#?}"
    );
}

#[test]
fn links_are_valid_and_every_page_is_in_the_summary() {
    let summary = root().join("docs/src/SUMMARY.md");
    let listed: Vec<PathBuf> = links(&read(&summary))
        .map(|link| summary.with_file_name("").join(link))
        .collect();
    for page in pages().into_iter().chain(other_documents()) {
        let text = read(&page);
        for link in links(&text) {
            let (file, anchor) = link.split_once('#').unwrap_or((&link, ""));
            let target = if file.is_empty() {
                page.clone()
            } else {
                page.with_file_name("").join(file)
            };
            let page = page.display();
            assert!(
                target.exists(),
                "{page} links to {file}, which does not exist"
            );
            assert!(
                anchor.is_empty() || anchors(&read(&target)).any(|known| known == anchor),
                "{page} links to {link}, which has no such heading"
            );
        }
        let is_chapter = page.starts_with(summary.with_file_name("")) && page != summary;
        assert!(
            !is_chapter || listed.contains(&page),
            "{} is not in SUMMARY.md",
            page.display()
        );
    }
}

/// The built book has no other file of the repository.
#[test]
fn links_of_the_book_stay_within_it() {
    let book = root().join("docs/src").canonicalize().unwrap();
    let mut chapters = Vec::new();
    collect(&book, "md", &mut chapters);
    for page in chapters {
        for link in links(&read(&page)) {
            let file = link.split('#').next().unwrap();
            let target = page.with_file_name("").join(file).canonicalize();
            assert!(
                target.is_ok_and(|it| it.starts_with(&book)),
                "{} links to {link}, which is not in the book",
                page.display()
            );
        }
    }
}

/// The test of the manual takes the path from a comment, which readers do not see.
#[test]
fn each_page_says_where_to_save_its_files() {
    let mut unnamed = Vec::new();
    for page in pages() {
        let text = read(&page);
        for file in saved_files(&text) {
            if !prose(&text).any(|line| line.contains(&format!("`{file}`"))) {
                unnamed.push(format!("{}: {file}", page.display()));
            }
        }
    }
    assert!(unnamed.is_empty(), "no sentence names {unnamed:#?}");
}

/// A fence below `<!-- from: path -->` is a copy. `// ..` or `# ..` on its own line marks omitted lines.
#[test]
fn excerpts_match_their_sources() {
    let mut count = 0;
    for page in pages() {
        let text = read(&page);
        for excerpt in text.split("<!-- from: ").skip(1) {
            let (source, rest) = excerpt.split_once(" -->").expect("the comment ends");
            let code = rest.split("```").nth(1).expect("a fence follows");
            let code = code.split_once('\n').map_or("", |(_, code)| code);
            let source_lines = trimmed(&read(&root().join(source)));
            for part in code.replace("# ..\n", "// ..\n").split("// ..\n") {
                let part = trimmed(part);
                assert!(
                    source_lines.contains(&part),
                    "{} has an excerpt that is not in {source}:\n{part}",
                    page.display()
                );
            }
            count += 1;
        }
    }
    assert!(count > 5, "too few excerpts");
}

/// Paths in code font exist, and so does a test that is named after a path.
#[test]
fn named_files_and_tests_exist() {
    let mut tests = 0;
    for page in pages() {
        let text = read(&page);
        let saved: Vec<&str> = saved_files(&text).collect();
        for line in prose(&text) {
            let mut file = None;
            for code in line.split('`').skip(1).step_by(2) {
                let is_path = OUR_FOLDERS.iter().any(|folder| code.starts_with(folder));
                if is_path && !code.contains('*') && !saved.contains(&code) {
                    let path = root().join(code);
                    assert!(path.exists(), "{} names {code}", page.display());
                    file = path.is_file().then_some(path);
                } else if let Some(file) = file.as_ref().filter(|_| is_test_name(code)) {
                    let exists = read(file).contains(&format!("fn {code}("));
                    assert!(exists, "{} has no {code}", file.display());
                    tests += 1;
                }
            }
        }
    }
    assert!(tests > 10, "too few tests of the invariants");
}

fn is_test_name(code: &str) -> bool {
    code.matches('_').count() > 2 && code.chars().all(|c| c == '_' || c.is_ascii_lowercase())
}

/// The lines without indentation and empty lines, so that an excerpt may be indented differently.
fn trimmed(text: &str) -> String {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .flat_map(|line| [line, "\n"])
        .collect()
}

/// The README, the guide for contributors, and every page of the book.
fn pages() -> Vec<PathBuf> {
    let mut pages = vec![root().join("README.md"), root().join("CONTRIBUTING.md")];
    collect(&root().join("docs/src"), "md", &mut pages);
    assert!(pages.len() > 5, "too few pages");
    pages
}

/// The changelog and the READMEs of folders. Their paths may be of the past, or relative to their folder.
fn other_documents() -> Vec<PathBuf> {
    let named = ["CHANGELOG.md", ".ci/README.md"];
    let mut documents = named.map(|it| root().join(it)).to_vec();
    let fixtures = fs::read_dir(root().join("fixtures")).expect("the folder can be listed");
    let readmes = fixtures.flatten().map(|it| it.path().join("README.md"));
    documents.extend(readmes.filter(|it| it.exists()));
    documents
}

/// The paths of the files that the reader of a page saves.
fn saved_files(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter_map(|line| line.strip_circumfix("<!-- file: ", " -->"))
}

/// The lines outside of fences.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut in_fence = false;
    text.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        in_fence ^= is_fence;
        !in_fence && !is_fence
    })
}

/// The targets of links within the repository.
fn links(text: &str) -> impl Iterator<Item = String> {
    prose(text)
        .flat_map(|line| line.split("](").skip(1))
        .filter_map(|rest| rest.split_once(')'))
        .map(|(link, _)| link.to_owned())
        .filter(|link| !link.contains("://"))
}

/// The anchors of headings.
fn anchors(text: &str) -> impl Iterator<Item = String> {
    let headings = text.lines().filter(|line| line.starts_with('#'));
    headings.map(|line| anchor(line.trim_start_matches('#').trim()))
}

fn anchor(title: &str) -> String {
    let title = title.to_lowercase();
    let kept = title
        .chars()
        .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}

fn collect(folder: &Path, extension: &str, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("the folder can be listed") {
        let path = entry.expect("the folder can be listed").path();
        if path.is_dir() {
            collect(&path, extension, files);
        } else if path.extension().is_some_and(|found| found == extension) {
            files.push(path);
        }
    }
}
