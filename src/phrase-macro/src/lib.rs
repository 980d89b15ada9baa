//! The attribute `#[phrase]` of `trellis-steps`, whose `phrase/declaration.rs` explains how to use it.

use proc_macro::TokenStream;
use quote::{ToTokens as _, quote};
use syn::{
    Attribute, Error, Expr, FnArg, MetaNameValue, Signature, Token, Type, Visibility,
    parse::{Parse, ParseStream},
    parse_macro_input,
    punctuated::Punctuated,
};

/// Registers the declaration of the step definition below it, which stays as it is.
#[proc_macro_attribute]
pub fn phrase(entries: TokenStream, mut item: TokenStream) -> TokenStream {
    let entries = parse_macro_input!(entries with Punctuated::<Expr, Token![,]>::parse_terminated);
    let function = item.clone();
    let function = parse_macro_input!(function as StepFunction);
    item.extend(
        [declaration(&function, entries).unwrap_or_else(|it| it.to_compile_error().into())],
    );
    item
}

/// A step definition without its body, which would only take time to parse.
struct StepFunction {
    expression: Expr,
    signature: Signature,
}

impl Parse for StepFunction {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let is_keyword = |it: &&Attribute| {
            let mut keywords = ["given", "when", "then"].into_iter();
            keywords.any(|keyword| it.path().is_ident(keyword))
        };
        let attributes = input.call(Attribute::parse_outer)?;
        let step = attributes.iter().find(is_keyword);
        let step =
            step.ok_or_else(|| input.error("write `given`, `when` or `then` below `phrase`"))?;
        let expression = step.parse_args::<MetaNameValue>()?.value;
        input.parse::<Visibility>()?;
        let signature = input.parse()?;
        input.step(|cursor| Ok(((), cursor.token_tree().map_or(*cursor, |(_, rest)| rest))))?;
        Ok(Self {
            expression,
            signature,
        })
    }
}

fn declaration(
    function: &StepFunction,
    entries: Punctuated<Expr, Token![,]>,
) -> syn::Result<TokenStream> {
    // The World and the step are references, and all other inputs are parameters of the expression.
    let parameters = function.signature.inputs.iter().filter_map(|it| match it {
        FnArg::Typed(typed) if !matches!(*typed.ty, Type::Reference(_)) => Some(typed),
        _ => None,
    });
    let mut statements = Vec::new();
    for (position, parameter) in parameters.enumerate() {
        let name = &parameter.pat;
        let kind = &parameter.ty;
        statements.push(quote! {
            let #name: #kind = step.get(#position)?;
            crate::phrase::Argument::state(&#name, meaning)?;
        });
    }
    let mut properties = Vec::new();
    for entry in entries {
        match entry {
            Expr::Path(property) => properties.push(quote!(#property())),
            Expr::Call(property) => properties.push(property.into_token_stream()),
            Expr::Assign(assign) => {
                let value = &assign.right;
                statements.push(match &*assign.left.to_token_stream().to_string() {
                    "check" => quote!(#value?;),
                    "effect" => quote!(crate::phrase::Effects::add_to(#value, meaning);),
                    _ => {
                        return Err(Error::new_spanned(
                            assign.left,
                            "expected `check` or `effect`",
                        ));
                    }
                });
            }
            other => {
                return Err(Error::new_spanned(
                    other,
                    "expected a property of `Declaration`",
                ));
            }
        }
    }
    let expression = &function.expression;
    let registration = quote! {
        ::cucumber::codegen::submit! {
            crate::phrase::Declared {
                expression: #expression,
                declaration: PHRASE #(.#properties)*,
                meaning: |step, meaning| {
                    #(#statements)*
                    Ok(())
                },
            }
        }
    };
    Ok(registration.into())
}
