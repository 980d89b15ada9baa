//! Commands that use the HTTP API of a running node.

use std::{error::Error, io::Write, process::ExitCode, str::FromStr};

use clap::{Args, Subcommand};
use readable::NodeUrl;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::Outcome;
use crate::{
    decisions::{Decision, ViewPlan},
    health::{Info, Report},
    http::Quarantined,
    node::{Role, Verified},
    query::Answer,
    types::ViewType,
};

/// The node that receives the request.
#[derive(Args)]
pub(super) struct Target {
    /// The address of any node of the cluster.
    #[arg(
        long,
        global = true,
        env = "PROJECTION_NODE_ADDRESS",
        default_value = "http://127.0.0.1:8090"
    )]
    url: NodeUrl,
    /// The token of the operator, or for queries that of a tenant. Without it, a decision uses the
    /// token that a node on this machine has written into its storage folder.
    #[arg(
        long,
        global = true,
        env = "PROJECTION_OPERATOR_TOKEN",
        hide_env_values = true
    )]
    token: Option<String>,
}

#[derive(Subcommand)]
pub(super) enum Request {
    /// Show the state of a node.
    Status {
        /// As JSON.
        #[arg(long)]
        json: bool,
    },
    /// Exit with 0 if the node is healthy, and with 1 if not.
    Healthcheck {
        /// Require that it is ready, too.
        #[arg(long)]
        ready: bool,
    },
    /// Print views, one JSON object a line.
    Query(QueryArguments),
    /// Compare the views with a clean replay of the stream.
    Verify {
        /// The type of the views.
        projection: ViewType,
    },
    /// List the events that are not in the views.
    Quarantine {
        /// The type of the views.
        projection: ViewType,
        /// As JSON, one object a line.
        #[arg(long)]
        json: bool,
    },
    #[command(flatten)]
    Decide(Decision),
}

#[derive(Args)]
pub(super) struct QueryArguments {
    /// The type of the views, such as account, or a generation, such as account@2.
    view: String,
    /// A condition, such as '{"balance": {"gte": 10}}'.
    #[arg(long, value_parser = Value::from_str)]
    filter: Option<Value>,
    /// Fields to sort by, such as balance:desc,owner.name.
    #[arg(long, value_delimiter = ',')]
    sort: Vec<String>,
    /// Fields to print; the whole view by default.
    #[arg(long, value_delimiter = ',')]
    fields: Vec<String>,
    /// How many views a page has.
    #[arg(long, default_value_t = 50)]
    limit: usize,
    /// Print all pages.
    #[arg(long)]
    all: bool,
    /// Wait until this event is in the views.
    #[arg(long, default_value_t = 0)]
    min_seq: u64,
}

impl Request {
    pub(super) async fn run(self, target: &Target) -> Outcome {
        match self {
            Self::Status { json } => status(target, json).await,
            Self::Healthcheck { ready } => healthcheck(target, ready).await,
            Self::Query(query) => query.run(target).await,
            Self::Verify { projection } => verify(target, &projection).await,
            Self::Quarantine { projection, json } => quarantine(target, &projection, json).await,
            Self::Decide(decision) => target.decide(decision).await,
        }
    }
}

impl Target {
    async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T, Box<dyn Error>> {
        let url = self.url.at(path);
        let mut request = node_http::client().request(method, url.expose());
        if let Some(token) = &self.token {
            request = node_http::with_bearer(request, token);
        }
        if let Some(body) = body {
            request = request.json(body);
        }
        let response = request.send().await.map_err(|error| {
            let cause = readable::in_one_line(&error.without_url());
            format!(
                "no node answers at {}; start it, or set --url ({cause})",
                self.url
            )
        })?;
        let (status, body) = (response.status(), response.bytes().await?);
        serde_json::from_slice(&body).map_err(|_| {
            let refusal: Value = serde_json::from_slice(&body).unwrap_or_default();
            let message = refusal["message"].as_str();
            let unknown = || format!("{url} answers {status}; is it a projection node?");
            message.map_or_else(unknown, str::to_owned).into()
        })
    }

    /// The token for a decision: the given one, or else the one that the node has generated.
    async fn decision_token(&self) -> Result<Option<String>, Box<dyn Error>> {
        if self.token.as_ref().is_some_and(|token| !token.is_empty()) {
            return Ok(self.token.clone());
        }
        let info: Info = self.send(Method::GET, "/info", None).await?;
        let Some(file) = info.token_file else {
            return Ok(None);
        };
        let token = file.read().map_err(|error| {
            format!(
                "cannot read the token for decisions from {}: {error}; run this command on the machine of the node and as its user, or pass the token with --token",
                file.path().display()
            )
        })?;
        Ok(Some(token))
    }

    async fn decide(&self, decision: Decision) -> Outcome {
        let body = serde_json::to_value(&decision)?;
        let target = Self {
            url: self.url.clone(),
            token: self.decision_token().await?,
        };
        let plan: ViewPlan = target
            .send(Method::POST, "/v1/decisions", Some(&body))
            .await?;
        let name = decision.projection();
        let newest = plan.generations.keys().next_back().unwrap_or(&plan.served);
        print(&match &decision {
            Decision::Drop { sequence, .. } => format!("{name} continues without event {sequence}"),
            Decision::Rebuild { .. } => {
                format!("{name}@{newest} is being built; see projection status")
            }
            Decision::Serve { generation, .. } => format!("{name}@{generation} is served"),
            Decision::Retire { generation, .. } => format!("{name}@{generation} is being removed"),
            Decision::AcceptGap { .. } => {
                let gap = plan.gap;
                format!("{name} continues without events before {gap} that the stream has removed")
            }
        })?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Prints a line. A reader such as `head` may have read enough.
fn print(line: &str) -> std::io::Result<()> {
    match writeln!(std::io::stdout(), "{line}") {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        printed => printed,
    }
}

async fn status(target: &Target, json: bool) -> Outcome {
    let report: Report = target.send(Method::GET, "/status", None).await?;
    if json {
        print(&serde_json::to_string(&report)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let ready = if report.ready { "ready" } else { "not ready" };
    print(&format!("{ready}, {}", report.state))?;
    for problem in report.problems() {
        print(&problem)?;
    }
    for of in &report.generations {
        let role = serde_json::to_value(of.role)?;
        print(&format!(
            "{} {}: at event {}, {} behind, {} in quarantine, {} shards",
            of.projection,
            role.as_str().unwrap_or_default(),
            of.checkpoint,
            of.behind,
            of.quarantined,
            of.shards,
        ))?;
        // That of a served generation is among the problems.
        if let Some(reason) = of.blocked.as_ref().filter(|_| of.role != Role::Served) {
            print(&format!("{}: {reason}", of.projection))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn healthcheck(target: &Target, ready: bool) -> Outcome {
    let report: Report = target.send(Method::GET, "/status", None).await?;
    if report.ready || report.healthy && !ready {
        return Ok(ExitCode::SUCCESS);
    }
    for problem in report.problems() {
        print(&problem)?;
    }
    Ok(ExitCode::FAILURE)
}

impl QueryArguments {
    async fn run(self, target: &Target) -> Outcome {
        let sort = self.sort.iter().map(|key| match key.rsplit_once(':') {
            Some((field, dir)) => json!({"field": field, "dir": dir}),
            None => json!({ "field": key }),
        });
        let mut query = json!({
            "view": self.view,
            "filter": self.filter.unwrap_or_else(|| json!({})),
            "sort": sort.collect::<Vec<_>>(),
            "fields": self.fields,
            "limit": self.limit,
            "min_seq": self.min_seq,
        });
        loop {
            let answer: Answer = target.send(Method::POST, "/v1/query", Some(&query)).await?;
            for row in &answer.rows {
                print(&serde_json::to_string(row)?)?;
            }
            match answer.next_cursor {
                Some(cursor) if self.all => query["cursor"] = cursor.into(),
                _ => return Ok(ExitCode::SUCCESS),
            }
        }
    }
}

async fn quarantine(target: &Target, projection: &ViewType, json: bool) -> Outcome {
    let path = format!("/v1/quarantine/{projection}");
    let events: Vec<Quarantined> = target.send(Method::GET, &path, None).await?;
    for event in events {
        let line = if json {
            serde_json::to_string(&event)?
        } else {
            let record = &event.record;
            let view = record.view.as_ref().map_or("-", |view| view.as_str());
            format!(
                "{} {} {view} {}",
                event.sequence,
                record.fault.name(),
                record.reason
            )
        };
        print(&line)?;
    }
    Ok(ExitCode::SUCCESS)
}

async fn verify(target: &Target, projection: &ViewType) -> Outcome {
    let path = format!("/v1/verify/{projection}");
    let verified: Vec<Verified> = target.send(Method::POST, &path, None).await?;
    let mut code = ExitCode::SUCCESS;
    for of in verified {
        print(&format!(
            "{} at event {}: {} views compared, {} differ",
            of.table, of.checkpoint, of.compared, of.different
        ))?;
        for key in &of.differences {
            print(key)?;
        }
        if of.different > 0 {
            code = ExitCode::FAILURE;
        }
    }
    Ok(code)
}
