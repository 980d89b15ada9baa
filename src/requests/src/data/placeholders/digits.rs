//! Digits without a type in a jq filter. In jq, `12` and `"12"` differ, and every number is less than every string.

use std::{fmt::Write as _, sync::LazyLock};

use regex::Regex;
use serde_json::Value;

use super::{as_json_number, has_untyped, split_reference, whole_digits};
use crate::data::value::split_at_filter;

/// Brackets, and all that binds less tightly than a comparison.
static BOUNDARY: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"[()\[\]{}|,;:`]|//|\s(?:and|or|then|elif|else|end)\b|\bif\s")
        .expect("the expression is valid")
});

/// The error of a filter whose result depends on the type of such digits.
pub(crate) const TWO_READINGS: &str = "the result depends on whether the digits of a cell, a word, a header or a cookie are a number or a string";

/// `condition`, whose filter gives its result for such digits whatever their type, or else fails.
pub(crate) fn with_fitting_digits(condition: &str) -> String {
    let fitted = with_fitting_comparisons(condition);
    let (reference, test) = split_reference(&fitted);
    let filter = split_at_filter(reference).filter(|_| has_untyped(reference));
    let Some((name, code)) = filter.and_then(|(name, it)| Some((name, it.strip_suffix('`')?)))
    else {
        return fitted;
    };
    let numeric = without_quotes_for_digits(code);
    let advice = "for a number, write {{ name | int }} or give the parameter the type int, and for a string, put it in double quotes";
    // The code may end in a comment.
    format!(
        "{name}`(try [{numeric}\n] catch null) as $numeric | [{code}\n] | if $numeric == null or $numeric == . then .[] else error(\"{TWO_READINGS}; {advice}\") end`{test}"
    )
}

/// `condition`, in whose filter such digits get the type of what they are compared with.
fn with_fitting_comparisons(condition: &str) -> String {
    static COMPARISON: LazyLock<Regex> = LazyLock::new(|| {
        let operator = r"\s*(?:[=!<>]=|[<>])\s*";
        let digits = r"\x00d[0-9a-f]+\x00";
        Regex::new(&format!(
            "{operator}(?<right>{digits})|(?<left>{digits}){operator}"
        ))
        .expect("the expression is valid")
    });
    let condition = condition.trim();
    let (reference, _) = split_reference(condition);
    if split_at_filter(reference).is_none() || !has_untyped(reference) {
        return condition.to_owned();
    }
    let code = without_strings(reference);
    let mut fitted = String::new();
    let mut done = 0;
    for found in COMPARISON.captures_iter(&code) {
        let whole = found.get_match().range();
        let (digits, other) = match (found.name("right"), found.name("left")) {
            (Some(right), _) => (right, operand_begin(&code[..whole.start])..whole.start),
            (_, Some(left)) => (left, whole.end..whole.end + operand_end(&code[whole.end..])),
            _ => continue,
        };
        let text = whole_digits(digits.as_str()).unwrap_or_default();
        let number = as_json_number(&text).unwrap_or_else(|| text.clone());
        let other = &condition[other];
        fitted += &condition[done..digits.start()];
        let _ = write!(
            fitted,
            r#"(if [{other}][0] | type == "number" then {number} else {} end)"#,
            Value::from(text)
        );
        done = digits.end();
    }
    fitted + &condition[done..]
}

/// `condition` with numbers for such digits. In a message, quotes would make them look like a string.
pub(crate) fn without_quotes_for_digits(condition: &str) -> String {
    static DIGITS: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"\x00d((?:3[0-9]|2[de])+)\x00").expect("the expression is valid")
    });
    DIGITS.replace_all(condition, "\0j${1}\0").into_owned()
}

/// `code` with `_` for each byte of its strings.
fn without_strings(code: &str) -> String {
    static STRING: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#""(?:[^"\\]|\\.)*""#).expect("the expression is valid"));
    let blank = |found: &regex::Captures<'_>| "_".repeat(found[0].len());
    STRING.replace_all(code, blank).into_owned()
}

/// Where the operand begins with which `code` ends.
fn operand_begin(code: &str) -> usize {
    let mut open = vec![0];
    for found in BOUNDARY.find_iter(code) {
        match found.as_str() {
            "(" | "[" | "{" => open.push(found.end()),
            ")" | "]" | "}" if open.len() > 1 => _ = open.pop(),
            _ => *open.last_mut().expect("the outermost stays") = found.end(),
        }
    }
    open.pop().unwrap_or_default()
}

/// Where the operand ends with which `code` begins.
fn operand_end(code: &str) -> usize {
    let mut depth = 0;
    for found in BOUNDARY.find_iter(code) {
        match found.as_str() {
            "(" | "[" | "{" => depth += 1,
            _ if depth == 0 => return found.start(),
            ")" | "]" | "}" => depth -= 1,
            _ => {}
        }
    }
    code.len()
}
