//! Names the methods and variants that 0.1.2 added to hidden types.
//!
//! They cannot be imported, and cargo-semver-checks ignores them.

#![allow(dead_code, clippy::all, reason = "only the names matter")]

fn trellis_apps_repeated_request() {
    let _ = trellis_apps::RepeatedRequest::is_ambiguous;
    let _ = trellis_apps::RepeatedRequest::is_varying;
}

fn trellis_runtime_fault_kind() {
    let _ = trellis_runtime::FaultKind::StalledDisk;
}

fn trellis_runtime_timeline() {
    let _ = trellis_runtime::Timeline::finding;
}
