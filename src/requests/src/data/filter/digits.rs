//! Digits without a type in a jq filter. In jq, `12` and `"12"` differ, and every number is less than every string.

use std::sync::LazyLock;

use regex::Regex;

use crate::data::filled::{DIGITS, Filled};

/// Brackets, and all that binds less tightly than a comparison.
static BOUNDARY: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"[()\[\]{}|,;:]|//|\s(?:and|or|then|elif|else|end)\b|\bif\s")
        .expect("the expression is valid")
});

/// The error of a filter whose result depends on the type of such digits.
pub(crate) const TWO_READINGS: &str = "the result depends on whether the digits of a cell, a word, a header or a cookie are a number or a string";

/// `code`, which gives its result for such digits whatever their type, or else fails.
pub(super) fn with_fitting_digits(code: &Filled) -> Filled {
    let fitted = with_fitting_comparisons(code);
    if !fitted.has_untyped() {
        return fitted;
    }
    let advice = "for a number, write {{ name | int }} or give the parameter the type int, and for a string, put it in double quotes";
    let mut both = Filled::from("(try [");
    both.append(fitted.with_digits_as_numbers().pieces());
    // The code may end in a comment.
    both.push_literal("\n] catch null) as $numeric | [");
    both.append(fitted.pieces());
    both.push_literal(&format!(
        "\n] | if $numeric == null or $numeric == . then .[] else error(\"{TWO_READINGS}; {advice}\") end"
    ));
    both
}

/// `code`, in which such digits get the type of what they are compared with.
fn with_fitting_comparisons(code: &Filled) -> Filled {
    static COMPARISON: LazyLock<Regex> = LazyLock::new(|| {
        let operator = r"\s*(?:[=!<>]=|[<>])\s*";
        let either = format!("{operator}(?<right>{DIGITS})|(?<left>{DIGITS}){operator}");
        Regex::new(&either).expect("the expression is valid")
    });
    if !code.has_untyped() {
        return code.clone();
    }
    let outline = without_strings(&code.outline());
    let mut fitted = Filled::default();
    let mut done = 0;
    for found in COMPARISON.captures_iter(&outline) {
        let whole = found.get_match().range();
        let (place, other) = match (found.name("right"), found.name("left")) {
            (Some(right), _) => (right, operand_begin(&outline[..whole.start])..whole.start),
            (_, Some(left)) => (
                left,
                whole.end..whole.end + operand_end(&outline[whole.end..]),
            ),
            _ => continue,
        };
        let digits = code.slice(place.range());
        let Some(digits) = digits.only_value() else {
            continue;
        };
        fitted.append(code.slice(done..place.start()).pieces());
        fitted.push_literal("(if [");
        fitted.append(code.slice(other).pieces());
        fitted.push_literal(&format!(
            r#"][0] | type == "number" then {} else {} end)"#,
            digits.as_json_number(),
            digits.json()
        ));
        done = place.end();
    }
    fitted.append(code.slice(done..outline.len()).pieces());
    fitted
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
