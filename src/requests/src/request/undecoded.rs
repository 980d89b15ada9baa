//! The parts of a response that Trellis could not decode, or has dropped.

/// A part of a response whose content is unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undecoded {
    /// The JSON pointer at which the part is, or would be if it had not been dropped.
    pub pointer: String,
    /// Why the content is unknown, and what the user can do about that.
    pub reason: String,
}
