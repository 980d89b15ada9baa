//! The attributes that keep Trellis quick to compile.

mod async_trait;
mod phrase;

use proc_macro::TokenStream;

/// Allows `async fn` in a trait that is used as `dyn Trait`, and in its implementations. The futures are `Send`.
///
/// A crate that uses it must also depend on `async-trait`.
#[proc_macro_attribute]
pub fn async_trait(arguments: TokenStream, item: TokenStream) -> TokenStream {
    async_trait::expand(arguments, item)
}

/// Registers the step definition below it, with its expression and its declaration.
#[proc_macro_attribute]
pub fn phrase(entries: TokenStream, item: TokenStream) -> TokenStream {
    phrase::expand(entries, item)
}
