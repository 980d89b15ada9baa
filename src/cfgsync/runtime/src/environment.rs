//! The variables of `cfgsync-client`, and the token of both commands.

use std::{
    env,
    ffi::OsString,
    fs, io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use cfgsync_core::{BearerToken, CfgsyncClient, NodeRegistration};
use readable::NodeUrl;
use serde_json::Value;
use thiserror::Error;

use crate::{ArtifactOutputMap, FETCH_WITHIN};

/// The variable with the token, for both commands. Not an argument, because every user of the machine can see those.
pub(crate) const TOKEN: &str = "CFGSYNC_TOKEN";

/// The settings of a client, from the variables of `cfgsync-client`.
pub(crate) struct ClientSettings {
    /// The server: `CFGSYNC_SERVER`, and `CFGSYNC_TOKEN` or `CFGSYNC_TOKEN_FILE`.
    pub(crate) client: CfgsyncClient,
    /// The node: `CFGSYNC_IDENTIFIER`, `CFGSYNC_IP`, and `CFGSYNC_METADATA` or `CFGSYNC_METADATA_FILE`.
    pub(crate) registration: NodeRegistration,
    /// The targets of the files: `CFGSYNC_OUTPUT_DIR` and `CFGSYNC_ROUTES`.
    pub(crate) outputs: ArtifactOutputMap,
    /// The deadline: `CFGSYNC_DEADLINE_SECS`.
    pub(crate) within: Duration,
}

/// All problems of the variables. It shows no token, password or metadata.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", .0.join("; "))]
pub struct EnvironmentError(Vec<String>);

type Lookup<'a> = &'a dyn Fn(&str) -> Option<OsString>;

impl ClientSettings {
    /// Reads the variables that `lookup` returns. An empty variable counts as not set.
    pub(crate) fn read(lookup: Lookup<'_>) -> Result<Self, EnvironmentError> {
        let variables = Variables(lookup);
        let mut problems = Vec::new();
        let server = note(variables.server(), &mut problems);
        let identifier = note(variables.required("CFGSYNC_IDENTIFIER"), &mut problems);
        let ip = note(variables.ip(server.as_ref()), &mut problems).flatten();
        let metadata = note(variables.metadata(), &mut problems);
        let outputs = note(variables.outputs(), &mut problems);
        let within = note(variables.deadline(), &mut problems);
        let token = note(variables.token(), &mut problems);
        let settings = || {
            let mut client = CfgsyncClient::new(server?.expose());
            if let Some(token) = token? {
                client = client.with_bearer_token(token);
            }
            Some(Self {
                client,
                registration: NodeRegistration {
                    identifier: identifier?,
                    ip: ip?,
                    metadata: metadata?,
                },
                outputs: outputs?,
                within: within?,
            })
        };
        settings().ok_or(EnvironmentError(problems))
    }
}

/// The token in the variables of this process.
pub(crate) fn token_from_env() -> Result<Option<BearerToken>, String> {
    Variables(&|name| env::var_os(name)).token()
}

fn note<T>(result: Result<T, String>, problems: &mut Vec<String>) -> Option<T> {
    result.map_err(|problem| problems.push(problem)).ok()
}

struct Variables<'a>(Lookup<'a>);

impl Variables<'_> {
    fn raw(&self, name: &str) -> Option<OsString> {
        self.0(name).filter(|value| !value.is_empty())
    }

    fn text(&self, name: &str) -> Result<Option<String>, String> {
        let text = self.raw(name).map(OsString::into_string).transpose();
        text.map_err(|_| format!("{name} is not UTF-8"))
    }

    fn required(&self, name: &str) -> Result<String, String> {
        self.text(name)?.ok_or_else(|| format!("{name} is not set"))
    }

    /// The variable `name`, or else the content of the file in `NAME_FILE`; with the name of the variable that was used.
    fn text_or_file(&self, name: &str) -> Result<Option<(String, String)>, String> {
        if let Some(text) = self.text(name)? {
            return Ok(Some((name.to_owned(), text)));
        }
        let name = format!("{name}_FILE");
        let Some(path) = self.raw(&name) else {
            return Ok(None);
        };
        match fs::read_to_string(&path) {
            Ok(text) => Ok(Some((name, text.trim().to_owned()))),
            Err(error) => Err(format!("cannot read {name} {}: {error}", path.display())),
        }
    }

    fn server(&self) -> Result<NodeUrl, String> {
        // The value is not shown, because it may have a password.
        let url = self.required("CFGSYNC_SERVER")?.parse::<NodeUrl>();
        let url = url.map_err(|error| format!("CFGSYNC_SERVER is not a URL: {error}"))?;
        match url.expose().scheme() {
            "http" | "https" => Ok(url),
            _ => Err("CFGSYNC_SERVER is not a URL with http:// or https://".to_owned()),
        }
    }

    /// `None` if the address depends on a server that is not valid.
    fn ip(&self, server: Option<&NodeUrl>) -> Result<Option<IpAddr>, String> {
        match self.text("CFGSYNC_IP")? {
            Some(text) => text
                .parse()
                .map(Some)
                .map_err(|error| format!("CFGSYNC_IP is {text:?}: {error}")),
            None => server.map(own_address).transpose().map_err(|error| {
                format!("cannot find the address of this node, set CFGSYNC_IP: {error}")
            }),
        }
    }

    fn metadata(&self) -> Result<Value, String> {
        let Some((name, text)) = self.text_or_file("CFGSYNC_METADATA")? else {
            return Ok(Value::Null);
        };
        serde_json::from_str(&text).map_err(|error| format!("{name} is not JSON: {error}"))
    }

    fn outputs(&self) -> Result<ArtifactOutputMap, String> {
        let (routes, folder) = (self.text("CFGSYNC_ROUTES")?, self.raw("CFGSYNC_OUTPUT_DIR"));
        let mut outputs = match (&routes, folder) {
            (_, Some(folder)) => ArtifactOutputMap::new().under(folder),
            (Some(_), None) => ArtifactOutputMap::new(),
            (None, None) => return Err("set CFGSYNC_OUTPUT_DIR or CFGSYNC_ROUTES".to_owned()),
        };
        let routes = routes.iter().flat_map(|routes| routes.split([',', '\n']));
        for route in routes.map(str::trim).filter(|route| !route.is_empty()) {
            let Some((path, target)) = route.split_once('=') else {
                return Err(format!(
                    "CFGSYNC_ROUTES has {route:?}: expected path=target"
                ));
            };
            outputs = outputs.route(path, target);
        }
        Ok(outputs)
    }

    fn deadline(&self) -> Result<Duration, String> {
        let Some(text) = self.text("CFGSYNC_DEADLINE_SECS")? else {
            return Ok(FETCH_WITHIN);
        };
        let seconds = text.parse().map(Duration::from_secs);
        seconds.map_err(|_| format!("CFGSYNC_DEADLINE_SECS is {text:?}: expected whole seconds"))
    }

    fn token(&self) -> Result<Option<BearerToken>, String> {
        let Some((name, text)) = self.text_or_file(TOKEN)? else {
            return Ok(None);
        };
        // A header loses trailing white space on its way.
        match text.trim_end() {
            "" => Err(format!("the token of {name} is empty")),
            token => Ok(Some(token.into())),
        }
    }
}

/// The address from which this machine reaches `server`. Nothing is sent.
fn own_address(server: &NodeUrl) -> io::Result<IpAddr> {
    let mut found = Err(io::Error::other("the server has no address"));
    for address in server.expose().socket_addrs(|| None)? {
        found = found.or_else(|_| {
            let any: IpAddr = match address {
                SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
            };
            let socket = UdpSocket::bind((any, 0))?;
            socket.connect(address)?;
            Ok(socket.local_addr()?.ip())
        });
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(variables: &[(&str, &str)]) -> Result<ClientSettings, String> {
        let lookup = |name: &str| Some(variables.iter().find(|pair| pair.0 == name)?.1.into());
        ClientSettings::read(&lookup).map_err(|error| error.to_string())
    }

    #[test]
    fn all_invalid_variables_are_reported_at_once() {
        let variables = [
            ("CFGSYNC_SERVER", "qa:hunter2@localhost"),
            ("CFGSYNC_IDENTIFIER", ""),
            ("CFGSYNC_IP", "here"),
            ("CFGSYNC_METADATA", "hunter2"),
            ("CFGSYNC_ROUTES", "a-b"),
            ("CFGSYNC_DEADLINE_SECS", "soon"),
            ("CFGSYNC_TOKEN_FILE", "/no/such/file"),
        ];
        let error = settings(&variables).err().unwrap();
        assert!(
            variables.iter().all(|(name, _)| error.contains(name)),
            "{error}"
        );
        assert!(!error.contains("hunter2"), "{error}");
    }

    #[test]
    fn routes_may_be_on_lines_and_empty_variables_are_not_set() {
        let settings = settings(&[
            ("CFGSYNC_SERVER", "http://127.0.0.1:1"),
            ("CFGSYNC_IDENTIFIER", "a"),
            ("CFGSYNC_IP", ""),
            ("CFGSYNC_ROUTES", "a=/1, b=/2\n c=/3\n"),
        ]);
        let settings = settings.unwrap();
        assert_eq!(settings.registration.ip.to_string(), "127.0.0.1");
        assert_eq!(
            settings.outputs,
            ArtifactOutputMap::new()
                .route("a", "/1")
                .route("b", "/2")
                .route("c", "/3")
        );
    }
}
