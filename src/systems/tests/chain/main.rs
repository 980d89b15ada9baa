//! Chain sources against HTTP servers that answer as real nodes do.

mod bitcoin;
mod http;
mod logos;
