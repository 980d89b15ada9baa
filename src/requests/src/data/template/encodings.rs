//! The filters that rewrite a text. What they make of a secret is a secret too.
//!
//! Only the part that comes from the secret is concealed, so that requests which differ around it do not each add one.

use std::sync::LazyLock;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use minijinja::{
    Environment, Error, Value,
    value::{Rest, ValueOrKwargs},
};
use readable::secret_part;

/// Filters of Jinja after which a secret would not be recognised. Those that only quote it need no help.
const REWRITING: [&str; 6] = [
    "capitalize",
    "lower",
    "replace",
    "reverse",
    "title",
    "upper",
];
/// A shorter form would match unrelated text.
const FORM_BYTES_MIN: usize = 4;

pub(super) fn add_filters(engine: &mut Environment<'static>) {
    engine.add_filter("base64", base64);
    for name in REWRITING {
        engine.add_filter(name, move |arguments: Rest<ValueOrKwargs>| {
            rewrite(name, arguments.into_values())
        });
    }
}

fn base64(text: String) -> String {
    let encoded = BASE64_STANDARD.encode(&text);
    if let Some(secret) = secret_part(&text) {
        // Four characters stand for three bytes.
        conceal(&encoded[secret.start * 4 / 3..(secret.end * 4).div_ceil(3)]);
    }
    encoded
}

/// Applies Jinja's own `filter`, whose input is the first of `arguments`.
fn rewrite(filter: &str, mut arguments: Vec<Value>) -> Result<Value, Error> {
    static JINJA: LazyLock<Environment<'static>> = LazyLock::new(super::plain_engine);
    let apply = |arguments: &[Value]| JINJA.empty_state().apply_filter(filter, arguments);
    let result = apply(&arguments)?;
    let input = arguments.first().and_then(Value::as_str);
    if let Some(secret) = input.and_then(|text| text.get(secret_part(text)?)) {
        arguments[0] = Value::from(secret.to_owned());
        let part = apply(&arguments)?.to_string();
        let whole = result.to_string();
        // The text around a secret can change what a filter makes of it.
        conceal(if whole.contains(&part) { &part } else { &whole });
    }
    Ok(result)
}

fn conceal(form: &str) {
    if form.len() >= FORM_BYTES_MIN {
        readable::conceal(form);
    }
}
