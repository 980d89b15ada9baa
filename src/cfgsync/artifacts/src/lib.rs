//! The files that cfgsync delivers.
