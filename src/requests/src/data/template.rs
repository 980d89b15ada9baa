//! Jinja templates.
//!
//! Unknown names are errors. Nothing is escaped here; see `escape`.

pub mod changing;
mod encodings;
pub mod limits;
mod values;

use std::{collections::BTreeMap, error::Error, sync::LazyLock};

use minijinja::{
    AutoEscape, Environment, ErrorKind, UndefinedBehavior, Value, syntax::SyntaxConfig,
};
use trellis_settings::process_variable;

use self::values::AsJson;
pub use self::values::variable;

/// The variables of a template.
pub type Variables = BTreeMap<String, Value>;

/// The name of the number that each request of a cluster has for itself.
pub const SEQUENCE: &str = "sequence";

/// The variables of all templates.
pub const ROOTS: [&str; 10] = [
    "node", "nodes", "kinds", "cluster", "values", "secrets", "needs", "app", "tls", "cfgsync",
];

pub(super) static ENGINE: LazyLock<Environment<'static>> = LazyLock::new(engine);

pub(crate) fn engine() -> Environment<'static> {
    let mut engine = plain_engine();
    encodings::add_filters(&mut engine);
    engine.add_filter("tojson", |value: Value| {
        to_json(value).map(Value::from_safe_string)
    });
    engine.add_function("env", environment_variable);
    changing::add_functions(&mut engine);
    engine
}

/// Jinja with our settings, but without our filters and functions.
fn plain_engine() -> Environment<'static> {
    let mut engine = Environment::new();
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| AutoEscape::None);
    let mut syntax = SyntaxConfig::builder();
    syntax.keep_trailing_newline(true);
    engine.set_syntax(syntax.build().expect("only the newline is changed"));
    engine.set_debug(true);
    engine.set_fuel(Some(limits::STEPS_MAX));
    engine
}

/// `env('RUST_LOG', 'info')`. An empty variable counts as unset, because CI systems pass a missing input that way.
fn environment_variable(name: String, default: Option<Value>) -> Result<Value, minijinja::Error> {
    let value = process_variable(&name).filter(|it| !it.is_empty());
    if let Some(value) = &value {
        readable::conceal_variable(&name, value);
    }
    value.map(Value::from).or(default).ok_or_else(|| {
        let detail = format!(
            "the variable {name} is not set; set it, or give a default, as in env('{name}', 'default')"
        );
        minijinja::Error::new(ErrorKind::InvalidOperation, detail)
    })
}

pub(crate) fn to_json(value: Value) -> Result<String, minijinja::Error> {
    let invalid = |detail: String| minijinja::Error::new(ErrorKind::InvalidOperation, detail);
    if value.is_undefined() {
        return Err(ErrorKind::UndefinedError.into());
    }
    serde_json::to_string(&AsJson(value)).map_err(|error| invalid(error.to_string()))
}

/// Renders `text` with `variables`.
pub fn render(text: &str, variables: &Variables) -> Result<String, minijinja::Error> {
    // Most texts are not templates.
    if !text.contains('{') {
        return Ok(text.to_owned());
    }
    render_with(&ENGINE, text, variables)
}

/// Renders within the limits of templates.
pub(crate) fn render_with(
    engine: &Environment<'_>,
    text: &str,
    variables: &Variables,
) -> Result<String, minijinja::Error> {
    let rendered = limits::guarded(text, variables, || {
        engine.render_str(text, Value::from(variables.clone()))
    })?;
    if text.contains("env(") {
        readable::conceal_variables_in(&super::fill_text(&rendered));
    }
    Ok(rendered)
}

/// Like [`render`], with the expression and the reason as the error.
pub fn rendered(text: &str, variables: &Variables) -> Result<String, Box<dyn Error + Send + Sync>> {
    render(text, variables).map_err(|error| explain(&error).into())
}

/// The free variables of `text`, with their attributes: `node.http.listen`.
pub fn variables_in(text: &str) -> Result<Vec<String>, minijinja::Error> {
    let names = limits::guarded(text, &Variables::new(), || {
        Ok(ENGINE.template_from_str(text)?.undeclared_variables(true))
    })?;
    let globals: Vec<&str> = ENGINE.globals().map(|(name, _)| name).collect();
    let mut names = Vec::from_iter(names);
    names.retain(|name| !globals.contains(&name.as_str()) || changing::is_variable(name, text));
    names.sort();
    Ok(names)
}

/// Refuses a template that calls an unknown function. Its other names may be recorded values.
pub fn check_functions(text: &str) -> Result<(), String> {
    if !text.contains('(') {
        return Ok(());
    }
    let text = super::without_comments(text);
    let is_called = |name: &String| {
        // Neither the end of a longer name, nor a filter or a method.
        let call = format!(r"(?:^|[^|.\s])\s*\b{}\s*\(", regex::escape(name));
        let call = regex::Regex::new(&call);
        text.split("{{")
            .skip(1)
            .filter_map(|it| it.split("}}").next())
            .any(|tag| call.as_ref().is_ok_and(|it| it.is_match(tag)))
    };
    let names = variables_in(&text).unwrap_or_default();
    match names.iter().find(|it| !it.contains('.') && is_called(it)) {
        Some(name) => Err(format!(
            "unknown function `{name}`; for a value that differs in each request, write {{{{ {SEQUENCE} }}}}, {{{{ uuid() }}}}, {{{{ now() }}}} or {{{{ unix_time() }}}}"
        )),
        None => Ok(()),
    }
}

/// The expression and the reason of a template error.
pub fn explain(error: &minijinja::Error) -> String {
    let source = error.template_source().zip(error.range());
    let expression = source.and_then(|(text, range)| text.get(range));
    let problem = match error.detail() {
        _ if error.kind() == ErrorKind::OutOfFuel => format!(
            "the template needs more than {} steps; shorten its loops or its output",
            limits::STEPS_MAX
        ),
        Some(detail) => detail.to_owned(),
        None => error.kind().to_string(),
    };
    match expression {
        Some(expression) => format!("`{expression}`: {problem}"),
        None => problem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_whose_name_ends_a_filter_is_no_function() {
        for (text, is_valid) in [
            ("{{ place | replace('a', 'b') }}", true),
            ("{{ round | round(1) }}", true),
            ("{{uuid()}}", true),
            ("{{guid()}}", false),
            ("{{ 1 if today () else 2 }}", false),
        ] {
            assert_eq!(check_functions(text).is_ok(), is_valid, "{text}");
        }
    }

    #[test]
    fn unknown_names_are_errors_and_nothing_is_escaped() {
        let names = Variables::from([
            ("a".to_owned(), Value::from("<&>\"")),
            (
                "b".to_owned(),
                Variables::from([("c".to_owned(), 1.into())]).into(),
            ),
        ]);
        assert_eq!(render("{{ a }}{{ b.c }}\n", &names).unwrap(), "<&>\"1\n");
        let error = render("x\n{{ b.d }}", &names).unwrap_err();
        assert_eq!(error.line(), Some(2));
        assert!(explain(&error).contains("b.d"), "{}", explain(&error));
    }

    #[test]
    fn tojson_writes_any_value_as_json() {
        let text = "{{ {'a': [true, none, 'b\"']} | tojson }}";
        let json = render(text, &Variables::new()).unwrap();
        assert_eq!(json, r#"{"a":[true,null,"b\""]}"#);
        assert!(render("{{ a | tojson }}", &Variables::new()).is_err());
    }

    #[test]
    fn free_variables_are_found_in_every_branch() {
        let text = "{% for it in nodes %}{{ it.x }}{% endfor %}{% if cluster %}{{ node.http.url }}{% endif %}{{ range(3) }}";
        assert_eq!(
            variables_in(text).unwrap(),
            ["cluster", "node.http.url", "nodes"]
        );
    }
}
