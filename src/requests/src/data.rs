//! Values that stay data in the text of a request, a command or a condition.
//!
//! A [`Filled`] keeps the values apart from the text. A parser reads only its literals, and each value is written last, with the escaping of its place.
//! Only a text that passes through minijinja has a [`placeholder`] for each value. A [`Request`](crate::Request) reads them back when it is sent.

// The other modules read and render values: JSON, metrics, templates and filters.
pub(crate) mod difference;
pub mod escape;
pub(crate) mod filled;
pub(crate) mod filter;
pub mod json;
pub(crate) mod metrics;
pub(crate) mod placeholders;
pub mod recorded;
pub mod template;
pub(crate) mod text;
pub(crate) mod value;
pub(crate) mod worker;

pub use filled::Filled;
pub(crate) use filled::ends_in_json_string;
pub(crate) use placeholders::begins_with_value;
pub use placeholders::{fill_text, placeholder, without_comments};
