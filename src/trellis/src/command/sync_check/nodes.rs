//! The nodes of a check: their addresses, credentials and interface.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use clap::{Args, ValueEnum};
use readable::NodeUrl;
use trellis_bootstrap::{DiscoveredNode, Discovery};
use trellis_chain::{
    ChainSource,
    http::{HttpAuth, HttpConfig},
};
use trellis_domain::{CapabilitySet, Credential, HostPort, NodeName};
use trellis_sessions::chain::ChainApp;
use trellis_settings::{process_variable, resolve_address};
use trellis_up::{ClusterClient, UpClusters};

use super::{
    super::{StateArguments, Trellis, block_on, exit::Failure},
    wire::wire_of,
};

/// Sources of the local nodes, and of the public peers.
type Sources = (Vec<Arc<dyn ChainSource>>, Vec<Arc<dyn ChainSource>>);

#[derive(Debug, Args)]
pub(super) struct NodeArguments {
    /// Local nodes, which must follow the chain; env(NAME) inserts a variable, and PROVIDER:CLUSTER, such as up:demo, all nodes of a running cluster
    #[arg(long, value_name = "URL", num_args = 1.., required = true)]
    local: Vec<String>,
    /// Public peers, in the same forms, and static:FILE for peers with credentials of their own; three or more are best, so that no single peer decides
    #[arg(long, value_name = "URL", num_args = 1.., required = true)]
    public: Vec<String>,
    /// Interface of the nodes [default: logos, unless they answer as Bitcoin nodes]
    #[arg(long, value_enum)]
    wire: Option<Wire>,
    /// Application of the nodes, by its name or file, instead of --wire
    #[arg(long, value_name = "APP", conflicts_with = "wire")]
    app: Option<String>,
    /// Time limit of one request, unless the application file sets one
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = time_limit)]
    answer_within: Duration,
    /// Variable with the user for the local nodes
    #[arg(long, value_name = "NAME", requires = "local_password_env")]
    local_user_env: Option<String>,
    /// Variable with the password for the local nodes
    #[arg(long, value_name = "NAME", requires = "local_user_env")]
    local_password_env: Option<String>,
    /// Variable with the user for the public peers, which must be on one host
    #[arg(long, value_name = "NAME", requires = "public_password_env")]
    public_user_env: Option<String>,
    /// Variable with the password for the public peers
    #[arg(long, value_name = "NAME", requires = "public_user_env")]
    public_password_env: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Wire {
    /// HTTP interface of Logos nodes
    Logos,
    /// JSON-RPC of Bitcoin Core and its family
    Bitcoin,
}

impl NodeArguments {
    /// The chain port of `--app`, or of a shipped application with the interface of `--wire`.
    pub(super) fn chain(
        &self,
        trellis: &Trellis,
        state: &StateArguments,
    ) -> Result<Arc<dyn ChainApp>, Failure> {
        let wire = match self.wire {
            None if self.app.is_none() => self.find_wire(trellis, state)?,
            wire => wire.unwrap_or(Wire::Logos),
        };
        self.chain_of(wire, trellis, state)
    }

    fn find_wire(&self, trellis: &Trellis, state: &StateArguments) -> Result<Wire, Failure> {
        let addresses = self.addresses(state)?;
        let nodes = |wire| {
            let (local, public) = addresses.sources(&*self.chain_of(wire, trellis, state)?)?;
            Ok::<_, Failure>([local, public].concat())
        };
        let as_logos = nodes(Wire::Logos)?;
        let as_bitcoin = nodes(Wire::Bitcoin).unwrap_or_default();
        block_on(wire_of(as_logos, as_bitcoin))
    }

    fn chain_of(
        &self,
        wire: Wire,
        trellis: &Trellis,
        state: &StateArguments,
    ) -> Result<Arc<dyn ChainApp>, Failure> {
        let app = match (&self.app, wire) {
            (Some(name), _) => trellis.registry(&state.settings()?).find(name)?,
            // Unlike `logos`, it reads no file.
            (None, Wire::Logos) => crate::applications().find("devchain")?,
            (None, Wire::Bitcoin) => crate::applications().find("litecoin")?,
        };
        app.chain.clone().ok_or_else(|| {
            Failure::usage(format!(
                "the application {} keeps no chain; add a [chain] table or a `binding` to its file",
                app.name()
            ))
        })
    }

    pub(super) fn addresses(&self, state: &StateArguments) -> Result<Addresses, Failure> {
        let mut local = listed(&self.local, state)?;
        let mut public = listed(&self.public, state)?;
        let (user, password) = (&self.local_user_env, &self.local_password_env);
        if let Some(auth) = auth(user.as_ref(), password.as_ref())? {
            give(&auth, &mut local);
        }
        let (user, password) = (&self.public_user_env, &self.public_password_env);
        if let Some(auth) = auth(user.as_ref(), password.as_ref())? {
            check_one_host(&public)?;
            give(&auth, &mut public);
        }
        let kept = local.iter().map(|it| it.kept.clone()).collect();
        let mut addresses = BTreeSet::new();
        let mut names: BTreeMap<String, usize> = BTreeMap::new();
        let mut configs = Vec::new();
        for Listed { url, auth, .. } in local.into_iter().chain(public) {
            let shown = url.to_string();
            let name = shown.split_once("://").map_or(&*shown, |(_, name)| name);
            let address = url.expose();
            if !addresses.insert(address.as_str().trim_end_matches('/').to_owned()) {
                // It would count twice in the majority, or confirm itself.
                return Err(Failure::usage(format!("{name} is given twice")));
            }
            // Addresses can differ in a key that is not shown.
            let count = names.entry(name.to_owned()).or_default();
            *count += 1;
            let name: Arc<str> = match count {
                1 => name.into(),
                count => format!("{name} ({count})").into(),
            };
            configs.push(HttpConfig {
                within: self.answer_within,
                ..HttpConfig::new(name, url, auth.unwrap_or_default())
            });
        }
        Ok(Addresses { configs, kept })
    }
}

/// The addresses of the local nodes, then those of the public peers.
pub(super) struct Addresses {
    pub(super) configs: Vec<HttpConfig>,
    /// For each local node, its place in a cluster of `trellis up`.
    pub(super) kept: Vec<Option<KeptNode>>,
}

/// The name of a cluster of `trellis up`, and that of one of its nodes.
pub(super) type KeptNode = (String, NodeName);

/// A node that an option names.
struct Listed {
    url: NodeUrl,
    /// `None` if it takes the credential of the options.
    auth: Option<HttpAuth>,
    kept: Option<KeptNode>,
}

impl Addresses {
    pub(super) fn sources(&self, chain: &dyn ChainApp) -> Result<Sources, Failure> {
        let sources = self.configs.iter().map(|config| {
            let source = chain.source_at(config.clone());
            source.map_err(|error| Failure::usage(format!("{}: {error}", config.name)))
        });
        let mut sources: Vec<_> = sources.collect::<Result<_, _>>()?;
        let public = sources.split_off(self.kept.len());
        Ok((sources, public))
    }

    /// The clients of all nodes for each shipped interface, with the option that selects it.
    pub(super) fn with_known_interfaces(&self) -> Vec<(&'static str, Vec<Arc<dyn ChainSource>>)> {
        let apps = crate::applications();
        let clients = super::interface::KNOWN
            .into_iter()
            .filter_map(|(app, option)| {
                let (local, public) = self.sources(&*apps.find(app).ok()?.chain?).ok()?;
                Some((option, [local, public].concat()))
            });
        clients.collect()
    }
}

fn time_limit(text: &str) -> Result<Duration, String> {
    let limit = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let is_valid = !limit.is_zero() && limit <= Duration::from_hours(1);
    is_valid
        .then_some(limit)
        .ok_or_else(|| "expected more than 0s and at most 1h".to_owned())
}

/// The nodes of an option, with all nodes of a named cluster.
fn listed(given: &[String], state: &StateArguments) -> Result<Vec<Listed>, Failure> {
    let mut nodes = Vec::new();
    for text in given {
        match cluster_nodes(text, state)? {
            Some(found) => nodes.extend(found),
            None => nodes.push(Listed {
                url: address(text)?,
                auth: None,
                kept: None,
            }),
        }
    }
    Ok(nodes)
}

fn give(auth: &HttpAuth, nodes: &mut [Listed]) {
    for node in nodes {
        node.auth.get_or_insert_with(|| auth.clone());
    }
}

/// Peers on different hosts may have different operators, who must not get each other's password.
fn check_one_host(peers: &[Listed]) -> Result<(), Failure> {
    let takers = peers.iter().filter(|it| it.auth.is_none());
    let places = takers.filter_map(|it| Some(HostPort::new(it.url.expose().host_str()?, 0)));
    let hosts: BTreeSet<String> = places.map(|it| it.host().to_owned()).collect();
    match hosts.len() {
        0 => Err(Failure::usage(
            "no peer takes --public-password-env, since their file has credentials; remove the option",
        )),
        1 => Ok(()),
        _ => Err(Failure::usage(format!(
            "--public-password-env would send one password to {}; list the peers in a file, with a `credential` for each that needs one, and pass --public static:FILE",
            readable::joined(hosts, " and ")
        ))),
    }
}

/// All nodes of `PROVIDER:CLUSTER`; `None` if `given` does not name a provider.
fn cluster_nodes(given: &str, state: &StateArguments) -> Result<Option<Vec<Listed>>, Failure> {
    let Some((name, cluster)) = given.split_once(':').filter(|_| !readable::is_url(given)) else {
        return Ok(None);
    };
    let providers = crate::backends::attach_providers(&state.settings()?);
    let Some(provider) = providers.iter().find(|it| it.name() == name) else {
        return Ok(None);
    };
    if name == "kubernetes" {
        let text = "sync-check cannot forward ports; pass the addresses of `kubectl port-forward`";
        return Err(Failure::usage(text));
    }
    let mut found = block_on(provider.discover(cluster))??;
    if name == UpClusters::NAME {
        add_stopped(&mut found, cluster, state)?;
        // It also lists the external nodes that it has joined, without capabilities.
        let is_own = |node: &DiscoveredNode| node.capabilities != CapabilitySet::NONE;
        if found.nodes.iter().any(is_own) {
            found.nodes.retain(is_own);
        }
    }
    if let Some(missing) = found.missing.first() {
        return Err(Failure::usage(format!("{given} lacks {missing}")));
    }
    if found.nodes.is_empty() {
        return Err(Failure::usage(format!("{given} has no nodes")));
    }
    // Where some have a credential, the others are meant to have none.
    let has_credentials = found.nodes.iter().any(|it| it.credential.is_some());
    let mut nodes = Vec::new();
    for node in &found.nodes {
        let mut endpoints = node.endpoints.iter();
        let Some(http) = endpoints.find(|it| it.name().as_str() == "http") else {
            let text = format!("{} of {given} has no endpoint http", node.name);
            return Err(Failure::usage(text));
        };
        let auth = match &node.credential {
            Some(Credential::Basic { user, password }) => HttpAuth::Basic {
                user: user.clone(),
                password: password.expose().to_owned(),
            },
            Some(Credential::Bearer(token)) => HttpAuth::Bearer(token.expose().to_owned()),
            None => HttpAuth::None,
        };
        nodes.push(Listed {
            url: http.url().clone(),
            auth: has_credentials.then_some(auth),
            kept: (name == UpClusters::NAME).then(|| (cluster.to_owned(), node.name.clone())),
        });
    }
    Ok(Some(nodes))
}

/// Adds the missing nodes of a cluster of `trellis up` by their last addresses, so that they count like any node that is down.
fn add_stopped(
    found: &mut Discovery,
    cluster: &str,
    state: &StateArguments,
) -> Result<(), Failure> {
    let Ok(cluster) = cluster.parse() else {
        return Ok(());
    };
    let client = ClusterClient::find(&state.folder()?, Some(&cluster), "trellis")?;
    for node in block_on(client.status())??.nodes {
        let position = found.missing.iter().position(|it| it.name == node.name);
        if let Some(position) = position.filter(|_| !node.endpoints.is_empty()) {
            found.missing.remove(position);
            found.nodes.push(node.into());
        }
    }
    Ok(())
}

/// The credential in the variables `user` and `password`.
fn auth(user: Option<&String>, password: Option<&String>) -> Result<Option<HttpAuth>, Failure> {
    let read = |name: &String| {
        let value = process_variable(name).filter(|value| !value.is_empty());
        value.ok_or_else(|| Failure::usage(format!("the variable {name} is not set")))
    };
    let Some((user, password)) = user.zip(password) else {
        return Ok(None);
    };
    let (user, password) = (read(user)?, read(password)?);
    readable::conceal(&password);
    Ok(Some(HttpAuth::Basic { user, password }))
}

fn address(url: &str) -> Result<NodeUrl, Failure> {
    let url = resolve_address(url, process_variable);
    let url = url.map_err(|error| Failure::usage(error.to_string()))?;
    url.parse().inspect(NodeUrl::conceal_keys).map_err(|error| {
        // The text may contain a password.
        Failure::usage(format!(
            "invalid node address: {error}; expected a URL such as http://127.0.0.1:8080"
        ))
    })
}
