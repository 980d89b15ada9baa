//! What Linux and macOS do differently, behind one interface.

mod tether;

pub use tether::Tether;
