//! Names the fields that 0.1.3 added to hidden types.
//!
//! They cannot be imported, and cargo-semver-checks ignores them.

#![allow(dead_code, clippy::all, reason = "only the names matter")]

fn trellis_apps_written_phrase(phrase: &trellis_apps::WrittenPhrase) {
    let _ = &phrase.columns;
    let _ = &phrase.each_row;
}
