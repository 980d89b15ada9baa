//! Exports a cluster as a Compose file, with the collected configuration of its nodes.

use std::{collections::BTreeMap, io, path::Path};

use bollard::models::ContainerCreateBody;
use serde_json::{Map, Value, json};
use trellis_domain::NodeName;

use crate::files::{CONFIG, DATA};

const HEADING: &str = "\
# Starts the cluster again: docker compose up
# Secrets are not in this folder: add such files to NODE/config, and set the variables that have no value here.
";

/// A container of the cluster, as it was created last.
#[derive(Debug, Clone)]
pub(crate) struct Created {
    pub(crate) node: NodeName,
    /// The host name for other nodes.
    pub(crate) host: String,
    pub(crate) body: ContainerCreateBody,
    /// The variables of the application. Their values can be secret.
    pub(crate) variables: Vec<String>,
}

/// Writes `compose.yaml` to `folder`, which has a folder for each node.
pub(crate) fn write(folder: &Path, containers: &[Created]) -> io::Result<()> {
    let services = containers.iter().map(|it| (it.host.clone(), it.service()));
    let volumes = containers.iter().map(|it| (it.host.clone(), json!({})));
    let project = json!({
        "services": services.collect::<Map<_, _>>(),
        "volumes": volumes.collect::<Map<_, _>>(),
    });
    let text = serde_saphyr::to_string(&project).map_err(io::Error::other)?;
    std::fs::create_dir_all(folder)?;
    std::fs::write(folder.join("compose.yaml"), format!("{HEADING}{text}"))
}

impl Created {
    fn service(&self) -> Value {
        let Self { node, host, .. } = self;
        let limits = self.body.host_config.clone().unwrap_or_default();
        let ports = self.body.exposed_ports.iter().flatten();
        let ports = ports.map(|port| format!("127.0.0.1::{port}"));
        let volumes = [
            format!("./{node}/config:{CONFIG}"),
            format!("{host}:{DATA}"),
        ];
        let service = BTreeMap::from([
            ("image", json!(self.body.image)),
            ("entrypoint", texts(self.body.entrypoint.as_deref())),
            ("command", texts(self.body.cmd.as_deref())),
            ("environment", texts(Some(&self.environment()))),
            ("working_dir", json!(self.body.working_dir)),
            ("init", json!(limits.init)),
            ("mem_limit", json!(limits.memory)),
            ("cpus", json!(limits.nano_cpus.map(cpus))),
            ("ports", json!(ports.collect::<Vec<_>>())),
            ("volumes", json!(volumes)),
        ]);
        let given = service.into_iter().filter(|(_, value)| !value.is_null());
        given.map(|(key, value)| (key.to_owned(), value)).collect()
    }

    /// Compose takes a variable without a value from the environment of its caller.
    fn environment(&self) -> Vec<String> {
        let all = self.body.env.iter().flatten();
        let shown = all.map(|variable| {
            let name = variable.split('=').next().unwrap_or_default();
            let is_open = !self.variables.iter().any(|own| own == name);
            if is_open { variable } else { name }.to_owned()
        });
        shown.collect()
    }
}

fn cpus(nano_cpus: i64) -> String {
    const ONE: i64 = 1_000_000_000;
    format!("{}.{:09}", nano_cpus / ONE, nano_cpus % ONE)
}

/// Compose replaces variables in all texts, so each `$` is written twice.
fn texts(texts: Option<&[String]>) -> Value {
    let texts = texts.map(|texts| texts.iter().map(|text| text.replace('$', "$$")));
    json!(texts.map(Iterator::collect::<Vec<_>>))
}
