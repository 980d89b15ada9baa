//! The attribute of the `async-trait` crate, with implementations that compile faster.
//!
//! `async-trait` gives each method bounds such as `'life0: 'async_trait`, and the compiler caches no proof of `Send` under such bounds ([rust#87012]).
//! For each method it then walks again through all types that the future can reach, which takes up to a second.
//! This attribute runs `async-trait`, and then moves each body into a function without those bounds.
//!
//! All signatures stay those of `async-trait`, so a trait and its implementations may each use either attribute.
//!
//! [rust#87012]: https://github.com/rust-lang/rust/issues/87012

use proc_macro::TokenStream;
use quote::{ToTokens as _, format_ident, quote};
use syn::{
    FnArg, Generics, ImplItem, ImplItemFn, Item, ItemImpl, Lifetime, Path, Signature, Type,
    parse_macro_input, parse_quote, visit_mut::VisitMut,
};

pub(crate) fn expand(arguments: TokenStream, item: TokenStream) -> TokenStream {
    let item = parse_macro_input!(item as Item);
    // One macro cannot call another, so this one has the compiler run it a second time.
    let output = match (arguments.to_string().as_str(), item) {
        ("", item @ Item::Impl(_)) => quote! {
            #[::async_trait::async_trait]
            #[::trellis_macros::async_trait(expanded)]
            #item
        },
        ("", item) => quote!(#[::async_trait::async_trait] #item),
        ("expanded", Item::Impl(item)) => move_bodies(item).into_token_stream(),
        _ => quote!(compile_error!("this attribute takes no arguments; use that of async-trait");),
    };
    output.into()
}

/// Generic code stays as it is, because a nested function cannot use the parameters of its parent.
fn move_bodies(mut item: ItemImpl) -> ItemImpl {
    if let Some((implemented, _)) = &item.trait_
        && item.generics.params.is_empty()
    {
        for member in &mut item.items {
            if let ImplItem::Fn(method) = member
                && has_only_generated_generics(&method.sig.generics)
            {
                move_body(method, implemented, &item.self_ty);
            }
        }
    }
    item
}

/// Whether the method was an `async fn` without generic parameters.
fn has_only_generated_generics(generics: &Generics) -> bool {
    let generated = generics.lifetimes().filter(|it| is_generated(&it.lifetime));
    !generics.params.is_empty() && generated.count() == generics.params.len()
}

/// `async-trait` names its lifetimes `'life0`, `'life1` and so on, and `'async_trait`.
fn is_generated(lifetime: &Lifetime) -> bool {
    let name = lifetime.ident.to_string();
    let number = name.strip_prefix("life");
    name == "async_trait" || number.is_some_and(|it| it.parse::<usize>().is_ok())
}

/// The body becomes the method of a local trait, so that `self` and `Self` keep their meaning.
fn move_body(method: &mut ImplItemFn, implemented: &Path, self_type: &Type) {
    let definition = without_bounds(&method.sig);
    let mut arguments = Vec::new();
    for (index, input) in method.sig.inputs.iter_mut().enumerate() {
        arguments.push(match input {
            FnArg::Receiver(receiver) => receiver.self_token.to_token_stream(),
            // A pattern such as `_` cannot be passed on.
            FnArg::Typed(typed) => {
                let name = format_ident!("argument_{index}");
                typed.pat = parse_quote!(#name);
                name.into_token_stream()
            }
        });
    }
    let declaration = without_bounds(&method.sig);
    let name = &declaration.ident;
    let body = &method.block;
    method.block = parse_quote!({
        trait AsyncBody: #implemented + Sized {
            #declaration;
        }
        impl AsyncBody for #self_type {
            #definition #body
        }
        <Self as AsyncBody>::#name(#(#arguments),*)
    });
}

/// The signature with one lifetime for all references, which needs no bounds.
fn without_bounds(signature: &Signature) -> Signature {
    let mut signature = signature.clone();
    signature.ident = format_ident!("async_body");
    signature.generics = parse_quote!(<'async_trait>);
    OneLifetime.visit_signature_mut(&mut signature);
    signature
}

struct OneLifetime;

impl VisitMut for OneLifetime {
    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if is_generated(lifetime) {
            *lifetime = Lifetime::new("'async_trait", lifetime.span());
        }
    }
}
