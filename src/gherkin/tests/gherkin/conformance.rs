//! The official test data: documents, pickles and errors are those of the reference parser.
//!
//! The data is not in this repository, so the tests are ignored by default. With the absolute path of the folder that has `good/` and `bad/`:
//! `GHERKIN_TESTDATA=FOLDER cargo test -p trellis-gherkin --test gherkin -- conformance --ignored`

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use trellis_gherkin::{Location, parse};

/// Fields that depend on the file name or on the implementation.
const NOT_COMPARED: [&str; 4] = ["id", "astNodeId", "astNodeIds", "uri"];

fn testdata() -> PathBuf {
    let folder = env::var_os("GHERKIN_TESTDATA").map(PathBuf::from);
    folder.expect("set GHERKIN_TESTDATA to the testdata folder of cucumber/gherkin")
}

/// The feature files of a folder, by name.
fn features(folder: &Path) -> Vec<PathBuf> {
    let entries =
        fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    files.retain(|file| file.extension().is_some_and(|ending| ending == "feature"));
    files.sort();
    assert!(!files.is_empty(), "{} has no features", folder.display());
    files
}

/// The lines of the file beside `feature` that ends with `ending`.
fn expected(feature: &Path, ending: &str) -> Vec<Value> {
    let file = format!("{}{ending}", feature.display());
    let text = fs::read_to_string(&file).unwrap_or_else(|error| panic!("{file}: {error}"));
    let lines = text.lines();
    let mut values: Vec<Value> = lines
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    values.iter_mut().for_each(strip);
    values
}

fn strip(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !NOT_COMPARED.contains(&name.as_str()));
            fields.values_mut().for_each(strip);
        }
        Value::Array(items) => items.iter_mut().for_each(strip),
        _ => {}
    }
}

/// Runs `check` on all features of `folder`, and names every one that fails.
fn check_all(folder: &str, check: fn(&Path, &str) -> Result<(), String>) {
    let files = features(&testdata().join(folder));
    let failures: Vec<String> = files
        .iter()
        .filter_map(|file| {
            let text = fs::read_to_string(file).unwrap();
            let error = check(file, &text).err()?;
            Some(format!("{}: {error}", file.display()))
        })
        .collect();
    assert!(
        failures.is_empty(),
        "{} of {} files differ:\n{}",
        failures.len(),
        files.len(),
        failures.join("\n")
    );
    println!("{} files of {folder}/ are as expected", files.len());
}

fn compare(what: &str, found: &[Value], expected: &[Value]) -> Result<(), String> {
    let mut found = found.to_vec();
    found.iter_mut().for_each(strip);
    if found == expected {
        return Ok(());
    }
    let lines = |values: &[Value]| {
        let lines: Vec<String> = values.iter().map(ToString::to_string).collect();
        lines.join("\n")
    };
    Err(format!(
        "the {what} differ\n  found: {}\n  expected: {}",
        lines(&found),
        lines(expected)
    ))
}

#[test]
#[ignore = "set GHERKIN_TESTDATA to the testdata folder of cucumber/gherkin, and pass --ignored"]
fn good_files_give_the_documents_and_pickles_of_the_reference() {
    check_all("good", |file, text| {
        let document = parse(text).map_err(|errors| errors.to_string())?;
        compare(
            "documents",
            &[json!({ "gherkinDocument": document.message("uri", "id") })],
            &expected(file, ".ast.ndjson"),
        )?;
        let pickles: Vec<Value> = document
            .pickles()
            .map(|pickle| json!({ "pickle": pickle.message("uri", "id") }))
            .collect();
        compare("pickles", &pickles, &expected(file, ".pickles.ndjson"))
    });
}

#[test]
#[ignore = "set GHERKIN_TESTDATA to the testdata folder of cucumber/gherkin, and pass --ignored"]
fn bad_files_are_refused_where_the_reference_refuses_them() {
    check_all("bad", |file, text| {
        let errors = parse(text).err().ok_or("the file is accepted")?;
        let found: Vec<Value> = errors
            .0
            .iter()
            .map(|error| location(error.location))
            .collect();
        let mut expected: Vec<Value> = expected(file, ".errors.ndjson")
            .into_iter()
            .map(|mut error| error["parseError"]["source"]["location"].take())
            .collect();
        expected.sort_by_key(|location| (location["line"].as_u64(), location["column"].as_u64()));
        compare("locations of errors", &found, &expected)
    });
}

fn location(location: Location) -> Value {
    match location.column {
        0 => json!({ "line": location.line }),
        column => json!({ "line": location.line, "column": column }),
    }
}
