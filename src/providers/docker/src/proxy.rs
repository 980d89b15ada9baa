//! The proxy variables that `docker run` gives to containers: `proxies` in the configuration of the `docker` command.

use std::{collections::BTreeMap, env, fs, path::PathBuf};

use serde_json::Value;

use crate::engine::Endpoint;

const VARIABLES: [(&str, &str); 4] = [
    ("httpProxy", "HTTP_PROXY"),
    ("httpsProxy", "HTTPS_PROXY"),
    ("ftpProxy", "FTP_PROXY"),
    ("allProxy", "ALL_PROXY"),
];

/// The proxies of containers on one engine.
#[derive(Debug)]
pub(crate) struct Proxies(Value);

impl Proxies {
    /// Those of the user for the current engine, if there are any.
    pub(crate) fn read() -> Option<Self> {
        let folder = env::var_os("DOCKER_CONFIG").filter(|folder| !folder.is_empty());
        let folder = folder.map(PathBuf::from);
        let folder = folder.or_else(|| Some(env::home_dir()?.join(".docker")))?;
        let config = fs::read(folder.join("config.json")).ok()?;
        let config: Value = serde_json::from_slice(&config).ok()?;
        let (all, host) = (&config["proxies"], &Endpoint::current().ok()?.host);
        all.get(host).or(all.get("default")).cloned().map(Self)
    }

    /// Adds the variables that `env` lacks. Requests to `peers` do not use a proxy.
    pub(crate) fn add_to(&self, env: &mut Vec<String>, peers: Vec<String>) {
        let setting = |key: &str| self.0[key].as_str().filter(|value| !value.is_empty());
        let mut variables: BTreeMap<&str, String> = (VARIABLES.iter())
            .filter_map(|(key, name)| Some((*name, setting(key)?.to_owned())))
            .collect();
        let direct = setting("noProxy").into_iter();
        let direct = direct.chain(["localhost", "127.0.0.1"]).map(str::to_owned);
        let direct: Vec<String> = direct.chain(peers).collect();
        variables.insert("NO_PROXY", direct.join(","));
        for (name, value) in variables {
            let mut names = env.iter().filter_map(|it| it.split('=').next());
            if !names.any(|own| own.eq_ignore_ascii_case(name)) {
                env.push(format!("{name}={value}"));
                env.push(format!("{}={value}", name.to_ascii_lowercase()));
            }
        }
    }
}
