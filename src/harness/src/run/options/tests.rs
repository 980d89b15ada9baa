//! The command line of the harness. Variables and the settings file are in `steps/tests/settings.rs`.

use std::time::Duration;

use super::*;

fn parse(arguments: &[&str]) -> Result<HarnessOptions, clap::Error> {
    let arguments = ["cucumber"].iter().chain(arguments).map(Into::into);
    HarnessOptions::parse_as("cucumber", arguments)
}

#[test]
fn the_definition_of_the_options_is_consistent() {
    HarnessOptions::command().debug_assert();
}

#[test]
fn options_of_cargo_test_are_accepted() {
    let options = parse(&[
        "leader",
        "--nocapture",
        "--show-output",
        "--test-threads",
        "3",
        "--exact",
        "-q",
        "--include-ignored",
        "--format",
        "terse",
        "--skip",
        "slow",
    ])
    .unwrap();
    assert_eq!(options.concurrency(), 3);
    let selection = options.selection(Path::new("/nonexistent/features"));
    assert_eq!(
        (selection.filters, selection.skips),
        (vec!["leader".into()], vec!["slow".into()])
    );
    assert!(options.list_format() == "terse" && selection.exact && !options.only_ignored());
    assert!(parse(&["--ignored"]).unwrap().only_ignored());
}

#[test]
fn options_of_cucumber_are_accepted() {
    let options = parse(&[
        "-t",
        "@smoke and not @slow",
        "-n",
        "^A",
        "-i",
        "x.feature",
        "-c",
        "2",
        "--retry",
        "1",
        "--retry-after",
        "3s",
        "--retry-tag-filter",
        "@flaky",
        "--fail-fast",
        "-vv",
        "--color",
        "never",
    ])
    .unwrap();
    assert_eq!(options.run.retry_after, Some(Duration::from_secs(3)));
    assert_eq!((options.run.fail_fast, options.verbose), (Some(true), 2));
    assert!(!options.run.is_colored());
    assert!(parse(&["--tags", "@a and ("]).is_err());
}

#[test]
fn a_path_is_an_input_and_anything_else_a_filter() {
    let root = Path::new("/nonexistent/features");
    for input in ["a.feature", "a/b.feature:12", "features/**/*.feature", "/"] {
        assert!(Selection::is_input(input, root), "{input}");
    }
    for filter in ["leader", "a.feature:12: The leader dies", "fail over"] {
        assert!(!Selection::is_input(filter, root), "{filter}");
    }
}

#[test]
fn only_a_filter_that_cargo_passes_to_all_test_programs_may_match_nothing() {
    let root = Path::new("/nonexistent/features");
    let allows = |arguments: &[&str]| {
        let options = parse(arguments).unwrap();
        options.allows_empty(&options.selection(root))
    };
    for for_all in [&["some_name"][..], &["--skip", "x"], &["--ignored"]] {
        assert!(allows(for_all), "{for_all:?}");
    }
    for for_us in [
        &["-t", "@smoke"][..],
        &["-n", "x"],
        &["a.feature"],
        &["-t", "@smoke", "some_name"],
        &[],
    ] {
        assert!(!allows(for_us), "{for_us:?}");
        assert!(allows(&[for_us, &["--allow-empty"]].concat()));
    }
}

#[test]
fn the_default_number_of_nodes_has_room_for_a_large_scenario() {
    assert!(parse(&[]).unwrap().budget() >= NODES_MIN);
    assert_eq!(parse(&["--nodes", "3"]).unwrap().budget(), 3);
}
