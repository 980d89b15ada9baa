//! The attribute `#[phrase]` of `trellis-steps`, which `phrase/declaration.rs` of `trellis-harness` explains.
//!
//! It also does the work of the step attribute below it, which editors look for.
//! Cucumber's attribute generates parsing code for each parameter, which would make `trellis-steps` take half as long again to compile.

use proc_macro::TokenStream;
use proc_macro2::TokenStream as Tokens;
use quote::{ToTokens as _, quote, quote_spanned};
use syn::{
    Attribute, Error, Expr, FnArg, Ident, LitStr, MetaNameValue, PatType, ReturnType, Signature,
    Token, Type, Visibility,
    parse::{Parse, ParseStream},
    parse_macro_input,
    punctuated::Punctuated,
};

/// The step attributes.
const KEYWORDS: [&str; 3] = ["given", "when", "then"];

/// The parameter types that cucumber knows itself.
const BUILT_IN: [&str; 5] = ["int", "float", "word", "string", ""];

pub(crate) fn expand(entries: TokenStream, item: TokenStream) -> TokenStream {
    let entries = parse_macro_input!(entries with Punctuated::<Expr, Token![,]>::parse_terminated);
    let function = parse_macro_input!(item as StepFunction);
    let registration = registration(&function, entries).unwrap_or_else(Error::into_compile_error);
    let item = function.item;
    quote!(#item #registration).into()
}

struct StepFunction {
    /// The name of its step attribute.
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
                KEYWORDS
                    .iter()
                    .any(|it| name == it)
                    .then(|| (index, name.clone()))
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

fn registration(
    function: &StepFunction,
    entries: Punctuated<Expr, Token![,]>,
) -> syn::Result<Tokens> {
    let StepFunction {
        keyword,
        expression,
        ..
    } = function;
    let patterns = patterns(function)?;
    let location = quote_spanned! {keyword.span()=>
        ::cucumber::step::Location { path: file!(), line: line!(), column: column!() }
    };
    let is_assertion = keyword == "then";
    let (declaration, meaning) = declaration(function, entries)?;
    let call = call(function);
    Ok(quote! {
        ::cucumber::codegen::submit! {
            trellis_harness::world::Shipped {
                expression: #expression,
                patterns: #patterns,
                location: #location,
                is_assertion: #is_assertion,
                declaration: #declaration,
                meaning: #meaning,
                function: #call,
            }
        }
    })
}

/// The regular expressions of the parameter types that cucumber does not know.
fn patterns(function: &StepFunction) -> syn::Result<Tokens> {
    let expression = &function.expression;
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
    let own = own.map(
        |(name, PatType { ty, .. })| quote!(trellis_harness::phrase::pattern_of::<#ty>(#name)),
    );
    Ok(quote!(const { &[#(#own),*] }))
}

/// A closure that calls the function with the arguments of a step.
fn call(function: &StepFunction) -> Tokens {
    let mut positions = 0_usize..;
    let arguments = function.inputs().skip(1).map(|input| {
        if is_parameter(input) {
            let position = positions.next();
            quote!(step.argument(#position)?)
        } else {
            quote!(step.step)
        }
    });
    let signature = &function.signature;
    let name = &signature.ident;
    let wait = signature.asyncness.map(|_| quote!(.await));
    let called = quote!(#name(world, #(#arguments),*) #wait);
    let result = match signature.output {
        ReturnType::Default => quote!(#called; Ok(())),
        ReturnType::Type(..) => quote!(#called.map(drop)),
    };
    quote!(|world, step| Box::pin(async move { #result }))
}

/// The `Declaration`, and a closure that adds the effects of a step to its meaning.
fn declaration(
    function: &StepFunction,
    entries: Punctuated<Expr, Token![,]>,
) -> syn::Result<(Tokens, Tokens)> {
    let mut statements = Vec::new();
    for (position, parameter) in function.parameters().enumerate() {
        let name = &parameter.pat;
        let kind = &parameter.ty;
        statements.push(quote! {
            let #name: #kind = step.get(#position)?;
            trellis_harness::phrase::Argument::state(&#name, meaning)?;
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
                    "effect" => quote!(trellis_harness::phrase::Effects::add_to(#value, meaning);),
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
    let meaning = quote! {
        |step, meaning| {
            #(#statements)*
            Ok(())
        }
    };
    Ok((quote!(PHRASE #(.#properties)*), meaning))
}
