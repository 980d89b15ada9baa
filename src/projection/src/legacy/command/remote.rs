//! The node of an earlier command line: named by `--node` or `--url`, or found in the settings.

use std::{
    env,
    error::Error,
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::{
    command::{SettingsArguments, client::Target},
    settings::Settings,
};

/// The pause between two requests of a command that waits.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Args)]
pub(super) struct Connection {
    #[arg(long, global = true, alias = "node")]
    url: Option<String>,
    #[arg(
        long,
        global = true,
        env = "PROJECTION_OPERATOR_TOKEN",
        hide_env_values = true
    )]
    token: Option<String>,
    /// How long to retry while the node is unreachable or unavailable.
    #[arg(long, global = true, value_parser = humantime::parse_duration)]
    patience: Option<Duration>,
}

pub(super) struct Remote {
    pub(super) target: Target,
    pub(super) settings: Option<Settings>,
    patience: Duration,
}

impl Remote {
    pub(super) fn find(
        connection: &Connection,
        configured: &SettingsArguments,
    ) -> Result<Self, Box<dyn Error>> {
        // Without a file, the variables may or may not be the settings of a node.
        let settings = match configured.settings() {
            Err(error) if configured.settings.is_some() => return Err(error.into()),
            loaded => loaded.ok(),
        };
        let url = match (&connection.url, &settings) {
            (Some(url), _) => url.clone(),
            (None, Some(settings)) => address(settings)?.to_string(),
            (None, None) => env::var("PROJECTION_NODE_ADDRESS")
                .unwrap_or_else(|_| Settings::default().http_listen.to_string()),
        };
        let operator = settings.as_ref().and_then(|it| it.operator_token.clone());
        let token = connection.token.clone().or(operator.map(|it| it.0));
        Ok(Self {
            target: Target { url, token },
            settings,
            patience: connection.patience.unwrap_or_default(),
        })
    }

    /// The body of a successful response; null if it is empty.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, Box<dyn Error>> {
        let deadline = Instant::now() + self.patience;
        let (status, bytes) = loop {
            match self.target.exchange(method.clone(), path, body).await {
                Err(_) | Ok((StatusCode::SERVICE_UNAVAILABLE, _)) if Instant::now() < deadline => {}
                answer => break answer?,
            }
            sleep(POLL_INTERVAL).await;
        };
        match serde_json::from_slice(&bytes) {
            Ok(value) if status.is_success() => Ok(value),
            _ if status == StatusCode::NO_CONTENT => Ok(Value::Null),
            _ => Err(self.target.refusal(path, status, &bytes)),
        }
    }

    pub(super) async fn get(&self, path: &str) -> Result<Value, Box<dyn Error>> {
        self.send(Method::GET, path, None).await
    }
}

/// The address at which this machine reaches the node of `settings`.
fn address(settings: &Settings) -> Result<SocketAddr, &'static str> {
    let mut address = settings.http_listen;
    if settings.earlier.without_http {
        return Err(
            "commands need the HTTP API of a running node, and http_listen is none; set it to an address, or pass --url",
        );
    }
    if address.port() == 0 {
        return Err("http_listen has the port 0; pass --url with the address that the node logs");
    }
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    Ok(address)
}

/// `text` as a part of a URL.
pub(super) fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// The items of a list in an answer.
pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A string in an answer; `-` if it is absent.
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or("-")
}
