//! Queries: the views of one tenant that pass a filter, in a given order, page by page.
//!
//! A query never names a tenant: the tenant follows from the token of the request (see `http`).
//! Every query has a bound on the views that it reads and on its time.

mod error;
mod field;
mod filter;
mod order;
mod page;
mod read;
mod request;

pub use error::QueryError;
pub use page::{Answer, Row};
pub use read::{QueryLimits, read};
pub use request::Query;
