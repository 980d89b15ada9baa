//! Name lookups of the statically linked command.
//!
//! A static glibc still loads the modules that `/etc/nsswitch.conf` names, such as systemd's `myhostname`, and crashes in them.

#![allow(unsafe_code, reason = "no crate wraps this function of glibc")]

use std::ffi::{c_char, c_int};

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
}

/// Limits lookups to the files in `/etc` and to DNS, which are built into glibc since 2.34. Call it before the first lookup.
pub(crate) fn use_no_modules() {
    // The home folder is looked up if `HOME` is not set.
    for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files")] {
        // SAFETY: both texts end with a zero, and live as long as the program.
        let result = unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
        assert_eq!(result, 0, "glibc knows these names");
    }
}
