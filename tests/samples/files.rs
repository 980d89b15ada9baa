//! The keys of the files that users write. Each folder of `tests/files` has the samples of one subject.

mod applications;
mod clusters;
mod scenarios;
