//! Jinja templates and their variables.
//!
//! Unknown names are errors. Nothing is escaped here; see `escape`.

pub(crate) mod limits;

use std::{collections::BTreeMap, sync::LazyLock};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use minijinja::{
    AutoEscape, Environment, ErrorKind, UndefinedBehavior, Value, syntax::SyntaxConfig,
};
use trellis_bootstrap::{Address, DynError, NodePlan, PeerPlan};
use trellis_domain::NodeHandle;

/// The variables of a template.
pub type Variables = BTreeMap<String, Value>;

static ENGINE: LazyLock<Environment<'static>> = LazyLock::new(engine);

pub(crate) fn engine() -> Environment<'static> {
    let mut engine = Environment::new();
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| AutoEscape::None);
    let mut syntax = SyntaxConfig::builder();
    syntax.keep_trailing_newline(true);
    engine.set_syntax(syntax.build().expect("only the newline is changed"));
    engine.set_debug(true);
    engine.set_fuel(Some(limits::STEPS_MAX));
    engine.add_filter("base64", |text: String| BASE64_STANDARD.encode(text));
    engine
}

/// The members of a port in templates.
pub(crate) const PORT_MEMBERS: [&str; 6] =
    ["listen", "listen_ip", "address", "url", "host", "port"];
/// The members of a node in templates, except its ports.
pub(crate) const NODE_MEMBERS: [&str; 4] = ["name", "index", "data", "files"];

/// Renders `text` with `variables`.
pub(crate) fn render(text: &str, variables: &Variables) -> Result<String, minijinja::Error> {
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
    limits::guarded(text, variables, || {
        engine.render_str(text, Value::from(variables.clone()))
    })
}

/// Like [`render`], with the expression and the reason as the error.
pub(crate) fn rendered(text: &str, variables: &Variables) -> Result<String, DynError> {
    render(text, variables).map_err(|error| explain(&error).into())
}

/// The free variables of `text`, with their attributes: `node.http.listen`.
pub(crate) fn variables_in(text: &str) -> Result<Vec<String>, minijinja::Error> {
    let names = limits::guarded(text, &Variables::new(), || {
        Ok(ENGINE.template_from_str(text)?.undeclared_variables(true))
    })?;
    let globals: Vec<&str> = ENGINE.globals().map(|(name, _)| name).collect();
    let mut names: Vec<String> = names
        .into_iter()
        .filter(|name| !globals.contains(&name.as_str()))
        .collect();
    names.sort();
    Ok(names)
}

/// The expression and the reason of a template error.
pub(crate) fn explain(error: &minijinja::Error) -> String {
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

fn table(entries: impl IntoIterator<Item = (impl Into<String>, Value)>) -> Value {
    let entries = entries.into_iter().map(|(key, value)| (key.into(), value));
    Value::from(entries.collect::<Variables>())
}

fn of_address(address: &Address) -> [(&'static str, Value); 4] {
    [
        ("address", address.to_string().into()),
        ("url", format!("http://{address}").into()),
        ("host", address.host.clone().into()),
        ("port", address.port.into()),
    ]
}

/// `node` in the files and the command of a node.
pub(crate) fn of_plan(node: &NodePlan) -> Value {
    let ports = node.ports.iter().map(|(name, port)| {
        let listen = [
            ("listen", port.listen.to_string().into()),
            ("listen_ip", port.listen.ip().to_string().into()),
        ];
        let both = listen.into_iter().chain(of_address(&port.address));
        (name.to_string(), table(both))
    });
    let own = [
        ("name", node.name.as_str().into()),
        ("index", node.index.into()),
        ("data", node.data_dir.display().to_string().into()),
        ("files", node.config_dir.display().to_string().into()),
    ];
    table(ports.chain(own.map(|(name, value)| (name.to_owned(), value))))
}

/// An entry of `nodes`.
pub(crate) fn of_peer(node: &PeerPlan) -> Value {
    let ports = node.addresses.iter();
    let ports = ports.map(|(name, address)| (name.to_string(), table(of_address(address))));
    let own = [("name".to_owned(), node.name.as_str().into())];
    let index = node.index.map(|index| ("index".to_owned(), index.into()));
    table(ports.chain(own).chain(index))
}

/// `node` in requests and commands, with the addresses that the harness uses.
pub(crate) fn of_handle(node: &NodeHandle) -> Value {
    of_running(node, false)
}

/// An entry of `needs`, with the addresses that other nodes use.
pub(crate) fn of_needed(node: &NodeHandle) -> Value {
    of_running(node, true)
}

fn of_running(node: &NodeHandle, for_peers: bool) -> Value {
    let ports = node.endpoints.iter().map(|endpoint| {
        let address = if for_peers {
            endpoint.peer_address()
        } else {
            endpoint.address()
        };
        let address = Address {
            host: address.host().to_owned(),
            port: address.port(),
            scheme: "http".into(),
        };
        (endpoint.name().to_string(), table(of_address(&address)))
    });
    let name = ("name".to_owned(), node.name().as_str().into());
    table(ports.chain([name]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_names_are_errors_and_nothing_is_escaped() {
        let names = Variables::from([
            ("a".to_owned(), Value::from("<&>\"")),
            ("b".to_owned(), table([("c", 1.into())])),
        ]);
        assert_eq!(render("{{ a }}{{ b.c }}\n", &names).unwrap(), "<&>\"1\n");
        let error = render("x\n{{ b.d }}", &names).unwrap_err();
        assert_eq!(error.line(), Some(2));
        assert!(explain(&error).contains("b.d"), "{}", explain(&error));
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
