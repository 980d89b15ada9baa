//! Values that stay data in the text of a request, a command or a condition.
//!
//! A [`placeholder`] takes the place of the value while the text is parsed and rendered.
//! It has no character that any of these syntaxes reads. The value is inserted last, with the escaping of its place.
//! A [`Request`](crate::Request) does that when it is sent; for other texts there are the `fill` functions.

// The other modules read and render values: JSON, metrics, templates and filters.
pub(crate) mod difference;
pub mod escape;
pub(crate) mod filter;
pub mod json;
pub(crate) mod metrics;
pub(crate) mod placeholders;
pub mod recorded;
pub mod template;
pub(crate) mod text;
pub(crate) mod value;
pub(crate) mod worker;

pub(crate) use placeholders::{
    begins_with_value, decode_reference, ends_in_json_string, fill_expected_json,
    inside_json_string, percent_encoded, split_reference, untyped_operand,
};
pub use placeholders::{
    fill_body, fill_condition, fill_json, fill_path, fill_text, placeholder, unescaped_value,
    without_comments,
};
