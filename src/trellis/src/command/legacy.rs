//! Output of 9009a13.

mod status;

pub(super) use status::complete_status;
