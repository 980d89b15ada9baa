//! Translates a file of `TRELLIS_LOGOS_NODE` as 9009a13 read it to an application file.

use std::{collections::BTreeMap, fs, path::Path};

use serde::Deserialize;
use serde_json::Value;
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::{
    Address, Application as _, ArtifactFile, DynError, NodePlan, PeerPlan, apply_overrides,
};
use trellis_settings::{TomlError, parse_toml};

use super::placeholders::{Placeholders, built_in_values, key};

/// Keys that only the earlier schema has.
const KEYS: [&str; 7] = [
    "arguments",
    "p2p",
    "overrides",
    "deployment",
    "environment",
    "templates",
    "artifacts",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    program: String,
    #[serde(default)]
    arguments: Vec<String>,
    p2p: Option<P2p>,
    ready: Option<Ready>,
    overrides: Option<String>,
    deployment: Option<String>,
    #[serde(default)]
    environment: BTreeMap<String, String>,
    #[serde(default)]
    templates: BTreeMap<String, String>,
    #[serde(default)]
    artifacts: BTreeMap<String, String>,
    #[serde(default)]
    values: BTreeMap<String, Value>,
    #[serde(default)]
    nodes: BTreeMap<String, BTreeMap<String, Value>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum P2p {
    Quic,
    Tcp,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Ready {
    Serving,
    Online,
}

/// The settings that an application file cannot express.
pub(crate) struct Untranslated {
    /// The file that takes the overrides of single nodes.
    pub(crate) overrides: Option<String>,
    /// The file that takes the overrides of the deployment.
    pub(crate) deployment: Option<String>,
    /// Whether a node is ready only when it is online.
    pub(crate) must_be_online: bool,
    /// The values of nodes, by their numbers.
    nodes: BTreeMap<u64, BTreeMap<String, Value>>,
    /// The values in use that `[values]` lacks, so that each node needs its own.
    required: Vec<String>,
}

/// Whether `text` has the earlier schema.
pub(crate) fn is_earlier(file: &Path, text: &str) -> bool {
    let keys = parse_toml::<BTreeMap<String, Value>>(file, text).unwrap_or_default();
    !keys.contains_key("ports") && KEYS.iter().any(|key| keys.contains_key(*key))
}

/// The application file for `text`, which is the content of `file`.
pub(crate) fn translate(file: &Path, text: &str) -> Result<(AppFile, Untranslated), TomlError> {
    let raw: RawFile = parse_toml(file, text)?;
    let folder = file.parent().unwrap_or(Path::new(""));
    let (translated, rest) = raw.translate(folder).map_err(|(part, message)| {
        let begin = text.find(&part).unwrap_or_default();
        let end = begin + if text.contains(&part) { part.len() } else { 0 };
        TomlError::at(file, text, begin..end, message)
    })?;
    // The name of the file is that of the application, and its folder the base of paths.
    Ok((
        AppFile::parse(&folder.join("logos.toml"), &translated)?,
        rest,
    ))
}

/// A part of the file, and its problem.
type Problem = (String, String);

impl RawFile {
    fn translate(self, folder: &Path) -> Result<(String, Untranslated), Problem> {
        for name in self.overrides.iter().chain(&self.deployment) {
            if !self.templates.contains_key(name) {
                return Err((name.clone(), format!("[templates] has no file {name:?}")));
            }
        }
        let of_nodes = self.nodes.values().flat_map(BTreeMap::keys);
        let names: Vec<&String> = self.values.keys().chain(of_nodes).collect();
        let mut placeholders = Placeholders::with_values(names.iter().copied());
        let mut lines = self.command_and_files(folder, &mut placeholders)?;

        let mut values: BTreeMap<String, String> = BTreeMap::new();
        values.extend(built_in_values().map(|name| (name.to_owned(), "0".to_owned())));
        for name in &names {
            let value = self.values.get(*name).map_or_else(|| "0".into(), plain);
            values.insert(key(name), quoted(&value));
        }
        lines.extend(
            values
                .iter()
                .map(|(key, it)| format!("values.{key} = {it}")),
        );

        let required = names.into_iter().filter(|name| {
            !self.values.contains_key(*name) && placeholders.used.contains(&format!("value.{name}"))
        });
        let required = required.cloned().collect();
        let nodes = self.nodes.into_iter().map(|(number, values)| {
            let message = format!("{number} is not the number of a node; write [nodes.1]");
            Ok((number.parse().map_err(|_| (number, message))?, values))
        });
        let rest = Untranslated {
            overrides: self.overrides,
            deployment: self.deployment,
            must_be_online: matches!(self.ready, Some(Ready::Online)),
            nodes: nodes.collect::<Result<_, Problem>>()?,
            required,
        };
        Ok((lines.join("\n"), rest))
    }

    fn command_and_files(
        &self,
        folder: &Path,
        placeholders: &mut Placeholders,
    ) -> Result<Vec<String>, Problem> {
        let mut template = |place: &str, text: &str, part: &str| {
            let translated = placeholders.translate(place, text);
            let translated = translated.map_err(|message| (part.to_owned(), message))?;
            Ok::<_, Problem>(quoted(&translated))
        };
        let p2p = match self.p2p {
            Some(P2p::Tcp) => "3000",
            Some(P2p::Quic) | None => "\"3000/udp\"",
        };
        let arguments = (1..).zip(&self.arguments);
        let arguments = arguments.map(|(n, it)| template(&format!("argument {n}"), it, it));
        let arguments = arguments.collect::<Result<Vec<_>, _>>()?.join(", ");
        let mut lines = vec![
            format!("program = {}", quoted(&self.program)),
            format!("args = [{arguments}]"),
            // Names in quotes count as used, and the earlier schema allowed unused ports.
            format!("ports = {{ \"http\" = 8080, \"p2p\" = {p2p} }}"),
            "ready = []".to_owned(),
        ];
        for (name, text) in &self.environment {
            let text = template(&format!("variable {name}"), text, text)?;
            lines.push(format!("env.{} = {text}", quoted(name)));
        }
        let read = |from: &String| {
            let file = folder.join(from);
            let problem = |error| format!("cannot read {}: {error}", file.display());
            fs::read(&file).map_err(|error| (from.clone(), problem(error)))
        };
        for (path, from) in &self.templates {
            let text = String::from_utf8(read(from)?);
            let text = text.map_err(|_| (from.clone(), format!("{from} is not UTF-8")))?;
            let text = template(from, &text, from)?;
            lines.push(format!("files.{} = {text}", quoted(path)));
        }
        for (path, from) in &self.artifacts {
            read(from)?;
            lines.push(format!("files.{}.from = {}", quoted(path), quoted(from)));
        }
        Ok(lines)
    }
}

impl Untranslated {
    /// `app` with the values of `node`. `peers` has all its peers, and those for the download.
    pub(crate) fn with_values(
        &self,
        mut app: FileApp,
        node: &NodePlan,
        peers: [&[String]; 2],
        multiaddress: impl Fn(&Address) -> String,
    ) -> Result<FileApp, DynError> {
        let (name, index) = (&node.name, node.index);
        let own = self.nodes.get(&index);
        let mut required = self.required.iter();
        if let Some(value) = required.find(|it| !own.is_some_and(|own| own.contains_key(*it))) {
            let help = format!("set it in [nodes.{index}], or for all nodes in [values]");
            return Err(format!("{name} has no \"value.{value}\"; {help}").into());
        }
        for (name, value) in own.into_iter().flatten() {
            app = app.with_value(&key(name), plain(value));
        }
        let p2p = node.port("p2p")?;
        let listen = Address {
            host: p2p.listen.ip().to_string(),
            port: p2p.listen.port(),
            scheme: "".into(),
        };
        Ok(app
            .with_value("founding", node.founding.to_string())
            .with_value("p2p_address", multiaddress(&p2p.address))
            .with_value("p2p_listen_address", multiaddress(&listen))
            .with_value("peers", serde_json::to_string(peers[0])?)
            .with_value("ibd_peers", serde_json::to_string(peers[1])?))
    }

    /// The files of `node`. Its deployment file may depend on the node.
    pub(crate) fn artifacts(
        &self,
        app: &FileApp,
        node: &NodePlan,
        peers: &[PeerPlan],
        overrides: &BTreeMap<String, String>,
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let mut files = app.artifacts(node, peers)?;
        let path = self.deployment.as_deref().filter(|_| !overrides.is_empty());
        if let Some(file) = files.iter_mut().find(|file| Some(&*file.path) == path) {
            let text = str::from_utf8(&file.content)?;
            file.content = apply_overrides(&file.path, text, overrides)?.into_bytes();
        }
        Ok(files)
    }
}

/// A value as templates show it.
fn plain(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// A TOML string. JSON has the same escapes, but leaves out that of DEL.
fn quoted(text: &str) -> String {
    Value::from(text).to_string().replace('\x7f', "\\u007f")
}
