//! Forwards the errors of MDBX to the log. They name the page or the call that failed, which an error code does not.
#![expect(
    unsafe_code,
    reason = "the binding can only log plain text to standard error, which would break a JSON log"
)]

use std::{
    ffi::{CStr, c_char, c_int, c_uint},
    io::{self, Write as _},
    sync::Once,
};

use signet_libmdbx::ffi;
use tracing::{Dispatch, dispatcher, subscriber::NoSubscriber};

/// MDBX truncates a longer message.
const MESSAGE_BYTES_MAX: usize = 1_024;

/// Sets the logger of MDBX, which is global to the process.
pub(super) fn install() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let buffer = vec![0; MESSAGE_BYTES_MAX].leak();
        // SAFETY: the buffer is never freed, and only MDBX writes to it, under its own lock.
        unsafe {
            ffi::mdbx_setup_debug_nofmt(
                ffi::MDBX_LOG_ERROR,
                ffi::MDBX_DBG_DONTCHANGE,
                Some(forward),
                buffer.as_mut_ptr(),
                buffer.len(),
            );
        }
    });
}

unsafe extern "C" fn forward(
    _level: ffi::MDBX_log_level_t,
    _function: *const c_char,
    line: c_int,
    message: *const c_char,
    _untruncated_length: c_uint,
) {
    // SAFETY: MDBX has filled the buffer with `vsnprintf`, which always ends it with NUL.
    let message = unsafe { CStr::from_ptr(message) }.to_string_lossy();
    let message = message.trim_end();
    if dispatcher::get_default(Dispatch::is::<NoSubscriber>) {
        // A test has no log, and the message may be the only trace of a rare failure.
        let _ = writeln!(io::stderr(), "mdbx.c:{line}: {message}");
    } else {
        tracing::error!(target: "mdbx", line, "{message}");
    }
}
