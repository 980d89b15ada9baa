//! The Rust examples of the book of e283cb3.
