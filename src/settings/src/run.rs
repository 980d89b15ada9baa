//! `[run]`: how features are run. One list of settings for the command line, the environment and the file.

use std::{
    env,
    io::{self, IsTerminal as _},
    num::NonZeroUsize,
    ops::RangeInclusive,
    path::PathBuf,
    time::Duration,
};

use bytesize::ByteSize;
use clap::{Args, Command, FromArgMatches as _, ValueEnum};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de::Error as _};
use url::Url;

use crate::{Variables, deserialize_duration, process_variable};

/// How features are run. Each setting is an option of the command line, a variable, and a key of `[run]`.
#[derive(Debug, Clone, Default, PartialEq, Args, Deserialize, JsonSchema)]
#[command(next_help_heading = "Settings, also for [run] in trellis.toml")]
#[serde(deny_unknown_fields, default)]
pub struct RunSettings {
    /// Scenarios that run at the same time [default: 2 for each core, at most 16]
    #[arg(
        short,
        long,
        env = "TRELLIS_CONCURRENCY",
        visible_alias = "test-threads",
        value_name = "N"
    )]
    pub concurrency: Option<NonZeroUsize>,
    /// Nodes that run at the same time [default: by cores and memory]
    #[arg(long, env = "TRELLIS_NODES", value_name = "N")]
    pub nodes: Option<NonZeroUsize>,
    /// Starts no more scenarios after the first failure
    #[arg(long, env = "TRELLIS_FAIL_FAST", visible_alias = "ff", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub fail_fast: Option<bool>,
    /// Attempts after a failure; a scenario that passes then is reported as flaky [default: 0]
    #[arg(long, env = "TRELLIS_RETRY", value_name = "N")]
    pub retry: Option<usize>,
    /// Pause before each of these attempts
    #[arg(long, env = "TRELLIS_RETRY_AFTER", value_name = "DURATION", value_parser = humantime::parse_duration)]
    #[serde(deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub retry_after: Option<Duration>,
    /// Application of scenarios that name none [default: the only one of the project]
    #[arg(long, env = "TRELLIS_APP", value_name = "NAME")]
    pub app: Option<String>,
    /// Folder with files that describe applications
    #[arg(long, env = "TRELLIS_APPS", value_name = "DIR")]
    pub apps: Option<PathBuf>,
    /// Backend that runs the nodes [default: the first that is registered]
    #[arg(long, env = "TRELLIS_ON", value_name = "NAME")]
    pub on: Option<String>,
    /// Ports for local nodes, such as 20000-20999 [default: any free port]
    #[arg(long, env = "TRELLIS_PORTS", value_name = "FIRST-LAST", value_parser = port_range)]
    #[serde(deserialize_with = "deserialize_ports")]
    #[schemars(with = "Option<String>")]
    pub ports: Option<RangeInclusive<u16>>,
    /// Builds images from the programs on this machine, even for applications that name an image
    #[arg(long, env = "TRELLIS_BUILD_IMAGES", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub build_images: Option<bool>,
    /// Memory limit of each container, such as 512MiB
    #[arg(long, env = "TRELLIS_DOCKER_MEMORY", value_name = "SIZE")]
    #[schemars(with = "Option<String>")]
    pub docker_memory: Option<ByteSize>,
    /// CPU limit of each container, such as 0.5
    #[arg(long, env = "TRELLIS_DOCKER_CPUS", value_name = "CORES")]
    pub docker_cpus: Option<f64>,
    /// Context of the kubeconfig whose cluster runs the nodes [default: the current one, if its cluster is on this machine]
    #[arg(long, env = "TRELLIS_KUBE_CONTEXT", value_name = "NAME")]
    pub kube_context: Option<String>,
    /// File with fields for pods, volume claims and namespaces, such as resources, a storage class or an existing namespace
    #[arg(long, env = "TRELLIS_KUBE_POD", value_name = "FILE")]
    pub kube_pod: Option<PathBuf>,
    /// Size of the volume claim of each node, or none for an emptyDir [default: 1Gi]
    #[arg(long, env = "TRELLIS_KUBE_STORAGE", value_name = "SIZE")]
    pub kube_storage: Option<String>,
    /// Resource quota of each namespace, such as pods=50,limits.memory=8Gi
    #[arg(long, env = "TRELLIS_KUBE_QUOTA", value_name = "LIMITS")]
    pub kube_quota: Option<String>,
    /// Registry that built images are pushed to for Kubernetes
    #[arg(long, env = "TRELLIS_REGISTRY", value_name = "HOST/PATH")]
    pub registry: Option<String>,
    /// NATS server that receives the events of the run, such as nats://127.0.0.1:4222
    #[arg(
        long,
        env = "TRELLIS_PUBLISH",
        hide_env_values = true,
        value_name = "URL"
    )]
    pub publish: Option<String>,
    /// OTLP/HTTP receiver for the spans and metrics of the run
    #[arg(
        long,
        env = "TRELLIS_OTLP_ENDPOINT",
        hide_env_values = true,
        value_name = "URL"
    )]
    #[schemars(with = "Option<String>")]
    pub otlp_endpoint: Option<Url>,
    /// Prometheus server for PromQL expectations
    #[arg(
        long,
        env = "TRELLIS_METRICS_QUERY_URL",
        hide_env_values = true,
        value_name = "URL"
    )]
    #[schemars(with = "Option<String>")]
    pub metrics_query_url: Option<Url>,
    /// Folder for the Prometheus scrape targets of each cluster
    #[arg(long, env = "TRELLIS_SCRAPE_TARGETS", value_name = "DIR")]
    pub scrape_targets: Option<PathBuf>,
    /// Grafana server or dashboard that reports link to
    #[arg(
        long,
        env = "TRELLIS_GRAFANA_URL",
        hide_env_values = true,
        value_name = "URL"
    )]
    #[schemars(with = "Option<String>")]
    pub grafana_url: Option<Url>,
    /// Parent folder of the run folders
    #[arg(long, env = "TRELLIS_OUT", value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Folder with the run ledgers, for `trellis clean`
    #[arg(long, env = "TRELLIS_STATE", value_name = "DIR")]
    pub state: Option<PathBuf>,
    /// Keeps logs and configurations of scenarios that passed, too
    #[arg(long, env = "TRELLIS_KEEP", value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub keep: Option<bool>,
    /// Whether output has colors [default: auto, or never with NO_COLOR]
    #[arg(long, env = "TRELLIS_COLOR", value_enum, value_name = "WHEN")]
    pub color: Option<ColorChoice>,
    /// Filter for the log of the harness, such as debug or trellis_runtime=trace [default: info]
    #[arg(long, env = "TRELLIS_LOG", value_name = "FILTER")]
    pub log: Option<String>,
}

/// When to use colors.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ColorChoice {
    /// On a terminal.
    #[default]
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}

impl RunSettings {
    /// The settings of the environment, for a command without options for them.
    ///
    /// # Errors
    /// A variable with an invalid value.
    pub fn from_environment() -> Result<Self, clap::Error> {
        let command = Self::augment_args(Command::new("trellis"));
        let matches = ignore_empty_variables(command).try_get_matches_from(["trellis"])?;
        Self::from_arg_matches(&matches)
    }

    /// Completes the settings of the command line and the environment, which win, with those of the file.
    #[must_use]
    pub fn or(self, file: Self) -> Self {
        Self {
            concurrency: self.concurrency.or(file.concurrency),
            nodes: self.nodes.or(file.nodes),
            fail_fast: self.fail_fast.or(file.fail_fast),
            retry: self.retry.or(file.retry),
            retry_after: self.retry_after.or(file.retry_after),
            app: self.app.or(file.app),
            apps: self.apps.or(file.apps),
            on: self.on.or(file.on),
            ports: self.ports.or(file.ports),
            kube_context: self.kube_context.or(file.kube_context),
            kube_pod: self.kube_pod.or(file.kube_pod),
            kube_storage: self.kube_storage.or(file.kube_storage),
            kube_quota: self.kube_quota.or(file.kube_quota),
            registry: self.registry.or(file.registry),
            build_images: self.build_images.or(file.build_images),
            docker_memory: self.docker_memory.or(file.docker_memory),
            docker_cpus: self.docker_cpus.or(file.docker_cpus),
            publish: self.publish.or(file.publish),
            otlp_endpoint: self.otlp_endpoint.or(file.otlp_endpoint),
            metrics_query_url: self.metrics_query_url.or(file.metrics_query_url),
            scrape_targets: self.scrape_targets.or(file.scrape_targets),
            grafana_url: self.grafana_url.or(file.grafana_url),
            out: self.out.or(file.out),
            state: self.state.or(file.state),
            keep: self.keep.or(file.keep),
            color: self.color.or_else(no_color).or(file.color),
            log: self.log.or(file.log),
        }
    }

    /// Whether the events of the run are sent to a server.
    pub fn publishes(&self) -> bool {
        self.publish.is_some() || self.otlp_endpoint.is_some()
    }

    /// Whether messages on stderr have colors.
    pub fn is_colored(&self) -> bool {
        match self.color.or_else(no_color).unwrap_or_default() {
            ColorChoice::Always => true,
            ColorChoice::Never => false,
            ColorChoice::Auto => io::stderr().is_terminal(),
        }
    }

    /// The folder with the run ledgers.
    pub fn state_folder(&self) -> PathBuf {
        let folder = self.state.clone();
        folder.unwrap_or_else(|| default_state_folder(process_variable))
    }
}

/// `trellis` in the user's state folder, or in the temporary folder if there is none.
fn default_state_folder(variables: Variables) -> PathBuf {
    let folder = |name| {
        let folder = variables(name).map(PathBuf::from);
        folder.filter(|folder| folder.is_absolute())
    };
    let user = folder("XDG_STATE_HOME").or_else(|| Some(folder("HOME")?.join(".local/state")));
    user.unwrap_or_else(env::temp_dir).join("trellis")
}

/// Makes an empty variable count as one that is not set.
pub fn ignore_empty_variables(command: Command) -> Command {
    command.mut_args(|argument| {
        let value = argument.get_env().and_then(env::var_os);
        if value.is_some_and(|value| value.is_empty()) {
            argument.env(None::<&str>)
        } else {
            argument
        }
    })
}

fn no_color() -> Option<ColorChoice> {
    let variable = env::var_os("NO_COLOR").filter(|value| !value.is_empty());
    variable.map(|_| ColorChoice::Never)
}

fn port_range(text: &str) -> Result<RangeInclusive<u16>, &'static str> {
    let ends = text.split_once('-');
    let ends = ends.and_then(|(first, last)| Some((first.parse().ok()?, last.parse().ok()?)));
    match ends {
        Some((first, last)) if 0 < first && first <= last => Ok(first..=last),
        _ => Err("expected the first and the last port, such as 20000-20999"),
    }
}

fn deserialize_ports<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<RangeInclusive<u16>>, D::Error> {
    let text = String::deserialize(deserializer)?;
    port_range(&text).map(Some).map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_has_a_variable_with_its_name() {
        let command = RunSettings::augment_args(Command::new("trellis"));
        for argument in command.get_arguments() {
            let name = format!("TRELLIS_{}", argument.get_id().as_str().to_uppercase());
            assert_eq!(argument.get_env(), Some(name.as_ref()));
        }
    }

    #[test]
    fn ports_are_a_range() {
        assert_eq!(port_range("20000-20999"), Ok(20000..=20999));
        for wrong in ["20000", "2-1", "0-5", "a-b", "1-70000"] {
            assert!(port_range(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn state_is_in_the_users_state_folder() {
        let folder = |variables| default_state_folder(variables).display().to_string();
        let xdg = |name: &str| (name == "XDG_STATE_HOME").then(|| "/x".to_owned());
        assert_eq!(folder(xdg), "/x/trellis");
        let home = |name: &str| match name {
            "XDG_STATE_HOME" => Some("relative".to_owned()),
            "HOME" => Some("/h".to_owned()),
            _ => None,
        };
        assert_eq!(folder(home), "/h/.local/state/trellis");
    }
}
