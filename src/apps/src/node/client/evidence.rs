//! Keeps the evidence of the requests to a node, and writes a request as a shell command.

use serde_json::json;
use trellis_bootstrap::SUCCEEDED;
use trellis_domain::NodeHandle;
use trellis_requests::{Request, Variables, escape};

use super::{NodeClient, Rendered};
use crate::node::{
    cluster::ClusterState,
    driver,
    evidence::{RequestEvidence, ShellCommand},
};

impl RequestEvidence {
    /// That of `node`.
    pub fn of(node: &NodeHandle) -> Self {
        let cluster = node.context.get::<ClusterState>();
        cluster.map_or_default(|it| it.with_node(node.name(), |it| it.evidence.clone()))
    }

    /// The variables that tell a command of the file about the last request.
    pub(in crate::node) fn variables(&self) -> [(&'static str, String); 2] {
        [
            ("TRELLIS_REQUEST", self.name.clone()),
            (SUCCEEDED, u8::from(self.has_succeeded).to_string()),
        ]
    }
}

impl NodeClient {
    pub(in crate::node) fn with_evidence<T>(
        &self,
        work: impl FnOnce(&mut RequestEvidence) -> T,
    ) -> T {
        self.with_state(|it| work(&mut it.evidence))
    }

    /// Its name in `[requests]`, or else its text.
    pub(super) fn name_of(&self, request: &Request) -> String {
        let text = self.own(request).unwrap_or(request).text();
        let named = self.file.requests.iter().find(|(_, it)| it.text() == text);
        named.map_or(text, |(name, _)| name).to_owned()
    }

    /// `None` if `request` cannot be rendered.
    pub(in crate::node) fn as_shell_command(
        &self,
        request: &Request,
        variables: &Variables,
    ) -> Option<ShellCommand> {
        let rendered = self.render(self.own(request).ok()?, variables).ok()?;
        match rendered {
            Rendered::Command(command, input) => {
                Some(self.shell_command(escape::words(&command), input))
            }
            Rendered::Driver(name) => self.driver_in_shell(&json!({ "op": "watch", "name": name })),
            Rendered::Http(ref http) => {
                let mut words = vec!["curl".to_owned(), format!("-isSX{}", http.method())];
                for (name, value) in http.headers().iter().filter(|(_, it)| !it.is_sensitive()) {
                    words.extend(["-H".to_owned(), format!("{name}: {}", value.to_str().ok()?)]);
                }
                let input = rendered
                    .body()
                    .filter(|it| !it.is_empty())
                    .map(String::from_utf8_lossy_owned);
                if input.is_some() {
                    words.extend(["--data-binary", "@-"].map(str::to_owned));
                }
                words.push(http.url().to_string());
                Some(ShellCommand {
                    words,
                    input,
                    is_in_node: false,
                })
            }
        }
    }

    /// Its driver with one `operation` as the input.
    pub(in crate::node) fn driver_in_shell(
        &self,
        operation: &serde_json::Value,
    ) -> Option<ShellCommand> {
        let words = driver::words(&self.driver()?.command, &self.variables(&Variables::new()));
        Some(self.shell_command(words.ok()?, Some(format!("{operation}\n"))))
    }

    pub(super) fn shell_command(
        &self,
        mut words: Vec<String>,
        input: Option<String>,
    ) -> ShellCommand {
        if let Some(program) = words.first_mut() {
            *program = self.file.path_of_command(program).display().to_string();
        }
        if self.file.has_checks() {
            let variables = self.with_evidence(|it| it.variables());
            words.splice(
                ..0,
                variables.map(|(name, value)| format!("{name}={value}")),
            );
            words.insert(0, "env".to_owned());
        }
        ShellCommand {
            words,
            input,
            is_in_node: self.file.is_serverless,
        }
    }
}
