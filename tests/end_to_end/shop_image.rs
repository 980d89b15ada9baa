//! The base image of `fixtures/shop`, which a real project would get from a registry.

use std::{process::Command, sync::Once};

/// Builds `trellis-fixture-debian` once, because a second build at the same time would remove the image of the first.
pub(crate) fn build() {
    static IMAGE: Once = Once::new();
    IMAGE.call_once(|| {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../fixtures/shop/base-image");
        assert!(Command::new(script).status().unwrap().success());
    });
}
