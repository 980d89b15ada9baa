//! Keeps a template from ending or hanging the harness.
//!
//! The engine's fuel limits time and memory, but not the stack.

use std::sync::LazyLock;

use minijinja::{Error, ErrorKind, Value, value::Serde};
use regex::Regex;

use super::{ENGINE, Variables};
use crate::data::worker::{self, DONE_WITHIN, Job, LARGE_STACK_TEXT_BYTES_MAX};

/// The fuel of one rendering. A step is an instruction, or 64 bytes of data.
pub(crate) const STEPS_MAX: u64 = 1_000_000;
/// The only ways to recurse, and to build a value that contains itself.
const RECURSIVE_WORDS: [&str; 4] = ["namespace", "macro", "recursive", "self"];

/// A tag that needs almost no stack, such as `{{ key | base64 }}`.
static SIMPLE_TAG: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\{\{ *[A-Za-z0-9_.]{1,80}( *\| *[a-z0-9_]+){0,3} *\}\}")
        .expect("the expression is valid")
});

/// Calls `work`, which parses or renders `text`, so that it cannot overflow the stack.
///
/// A template that may need any amount of stack is first tried in a worker, whose stack is smaller.
pub(super) fn guarded<T: Send>(
    text: &str,
    variables: &Variables,
    work: impl FnOnce() -> Result<T, Error> + Send,
) -> Result<T, Error> {
    let has_tag = |text: &str| text.contains("{{") || text.contains("{%");
    if !has_tag(text) || !has_tag(&SIMPLE_TAG.replace_all(text, "{ ")) {
        return work();
    }
    let failed = |problem| {
        let detail = format!("cannot render the template: {problem}");
        Error::new(ErrorKind::InvalidOperation, detail)
    };
    let may_recurse = RECURSIVE_WORDS.iter().any(|word| text.contains(word));
    if may_recurse || text.len() > LARGE_STACK_TEXT_BYTES_MAX {
        let variables = serde_json::to_value(variables).map_err(|it| failed(it.to_string()))?;
        worker::run(&Job::Template { variables }, text, DONE_WITHIN).map_err(failed)?;
    }
    worker::on_large_stack(work).map_err(failed)?
}

/// Whether `text` has only short expressions, which can be rendered on any stack.
pub fn is_shallow(text: &str) -> bool {
    static SHORT_TAG: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\{\{[^{}]{1,80}\}\}").expect("the expression is valid"));
    let is_closed = |tag: &str| {
        let is_paired = |quote| tag.matches(quote).count().is_multiple_of(2);
        is_paired('"') && is_paired('\'')
    };
    let short = SHORT_TAG
        .find_iter(text)
        .filter(|it| is_closed(it.as_str()));
    !text.contains("{%") && text.matches("{{").count() == short.count()
}

/// Does in a worker all that the harness will do with `text`. Only its survival counts.
pub(crate) fn trial(text: &str, variables: &serde_json::Value) {
    if let Ok(template) = ENGINE.template_from_str(text) {
        template.undeclared_variables(true);
        let _ = template.render(Value::from(Serde(variables)));
    }
}

#[cfg(test)]
mod tests {
    use crate::data::template::{Variables, rendered};

    #[test]
    fn a_template_without_an_end_is_an_error() {
        let chain = |length| format!("{{{{ a{} }}}}", ".a".repeat(length));
        let doubling = "{% set n = namespace(a='x') %}{% for _ in range(64) %}{% set n.a = n.a ~ n.a %}{% endfor %}";
        for (text, expected) in [
            ("{{ 'x' * 99999999 }}", "more than 1000000 steps"),
            (doubling, "more than 1000000 steps"),
            (
                "{% macro f() %}{{ f() }}{% endmacro %}{{ f() }}",
                "recursion",
            ),
            (
                "{% set n = namespace() %}{% set n.a = n %}{{ n }}",
                "too deeply",
            ),
            (&format!("{{{{ {} }}}}", "(".repeat(1_000)), "recursion"),
            (&chain(3_990), "undefined"),
            (&chain(500_000), "too deeply"),
        ] {
            let error = rendered(text, &Variables::new()).unwrap_err().to_string();
            // On a busy machine, a worker may run out of time before it runs out of stack.
            let is_late = expected == "too deeply" && error.contains("did not finish");
            assert!(error.contains(expected) || is_late, "{expected}: {error}");
        }
    }

    #[test]
    fn a_template_with_state_is_rendered() {
        let text = "{% set n = namespace(sum=0) %}{% for it in list %}{% set n.sum = n.sum + it %}{% endfor %}{{ n.sum }}";
        let variables = Variables::from([("list".to_owned(), vec![1, 2].into())]);
        assert_eq!(rendered(text, &variables).unwrap(), "3");
    }
}
