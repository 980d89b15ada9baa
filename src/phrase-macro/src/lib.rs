//! The attribute `#[phrase]` of `trellis-steps`, whose `phrase/declaration.rs` explains how to use it.
//!
//! It also does the work of the step attribute below it, which editors look for.
//! Cucumber's attribute generates parsing code for each parameter, which would make `trellis-steps` take half as long again to compile.

use proc_macro::TokenStream;
use proc_macro2::TokenStream as Tokens;
use quote::{ToTokens as _, format_ident, quote, quote_spanned};
use syn::{
    Attribute, Error, Expr, FnArg, Ident, LitStr, MetaNameValue, PatType, ReturnType, Signature,
    Token, Type, Visibility,
    parse::{Parse, ParseStream},
    parse_macro_input,
    punctuated::Punctuated,
};

/// The step attributes, each with its associated type in cucumber's `WorldInventory`.
const KEYWORDS: [(&str, &str); 3] = [("given", "Given"), ("when", "When"), ("then", "Then")];

/// The parameter types that cucumber knows itself.
const BUILT_IN: [&str; 5] = ["int", "float", "word", "string", ""];

/// Registers the step definition below it, and its declaration.
#[proc_macro_attribute]
pub fn phrase(entries: TokenStream, item: TokenStream) -> TokenStream {
    let entries = parse_macro_input!(entries with Punctuated::<Expr, Token![,]>::parse_terminated);
    let function = parse_macro_input!(item as StepFunction);
    let definition = definition(&function).unwrap_or_else(Error::into_compile_error);
    let declaration = declaration(&function, entries).unwrap_or_else(Error::into_compile_error);
    let item = function.item;
    quote!(#item #definition #declaration).into()
}

struct StepFunction {
    /// The associated type for its keyword, at the place of its step attribute.
    keyword: Ident,
    expression: LitStr,
    signature: Signature,
    /// The function without its step attribute.
    item: Tokens,
}

impl Parse for StepFunction {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        let mut attributes = input.call(Attribute::parse_outer)?;
        let step = attributes
            .iter()
            .enumerate()
            .find_map(|(index, attribute)| {
                let name = attribute.path().get_ident()?;
                let (_, keyword) = KEYWORDS.iter().find(|(keyword, _)| name == keyword)?;
                Some((index, format_ident!("{keyword}", span = name.span())))
            });
        let (index, keyword) =
            step.ok_or_else(|| input.error("write `given`, `when` or `then` below `phrase`"))?;
        let expression = attributes
            .remove(index)
            .parse_args::<MetaNameValue>()?
            .value;
        // Parsing the body would only take time.
        let head = input.fork();
        head.parse::<Visibility>()?;
        let rest: Tokens = input.parse()?;
        Ok(Self {
            keyword,
            expression: syn::parse2(expression.into_token_stream())?,
            signature: head.parse()?,
            item: quote!(#(#attributes)* #rest),
        })
    }
}

impl StepFunction {
    fn inputs(&self) -> impl Iterator<Item = &PatType> {
        self.signature.inputs.iter().filter_map(|it| match it {
            FnArg::Typed(typed) => Some(typed),
            FnArg::Receiver(_) => None,
        })
    }

    fn parameters(&self) -> impl Iterator<Item = &PatType> {
        self.inputs().filter(|it| is_parameter(it))
    }
}

/// The World and the step are references, and all other inputs are parameters of the expression.
fn is_parameter(input: &PatType) -> bool {
    !matches!(*input.ty, Type::Reference(_))
}

fn definition(function: &StepFunction) -> syn::Result<Tokens> {
    let StepFunction {
        keyword,
        expression,
        signature,
        ..
    } = function;
    let text = expression.value();
    let names = text.split('{').skip(1);
    let names: Vec<_> = names
        .filter_map(|rest| Some(rest.split_once('}')?.0))
        .collect();
    if names.len() != function.parameters().count() {
        let message = "the function needs one argument for each parameter";
        return Err(Error::new_spanned(expression, message));
    }
    let parameters = names.into_iter().zip(function.parameters());
    let own = parameters.filter(|(name, _)| !BUILT_IN.contains(name));
    let own = own.map(|(name, PatType { ty, .. })| quote!(crate::phrase::pattern_of::<#ty>(#name)));
    let arguments = function.inputs().skip(1).map(|input| {
        if is_parameter(input) {
            quote!(arguments.take())
        } else {
            quote!(&context.step)
        }
    });
    let name = &signature.ident;
    let wait = signature.asyncness.map(|_| quote!(.await));
    // Cucumber knows a failure only as a panic.
    let fail = matches!(signature.output, ReturnType::Type(..))
        .then(|| quote!(.unwrap_or_else(|error| panic!("{error}"))));
    let location = quote_spanned! {keyword.span()=>
        ::cucumber::step::Location { path: file!(), line: line!(), column: column!() }
    };
    Ok(quote! {
        ::cucumber::codegen::submit!({
            type Definition = <TrellisWorld as ::cucumber::codegen::WorldInventory>::#keyword;
            Definition {
                loc: #location,
                regex: || crate::phrase::regex_of(#expression, const { &[#(#own),*] }),
                func: |world, context| Box::pin(async move {
                    let mut arguments = crate::phrase::Matched::of(&context.matches);
                    let _ = #name(world, #(#arguments),*) #wait #fail;
                }),
            }
        });
    })
}

fn declaration(
    function: &StepFunction,
    entries: Punctuated<Expr, Token![,]>,
) -> syn::Result<Tokens> {
    let mut statements = Vec::new();
    for (position, parameter) in function.parameters().enumerate() {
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
    Ok(quote! {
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
    })
}
