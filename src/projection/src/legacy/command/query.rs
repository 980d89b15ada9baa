//! `query` with `--id`, `--cursor`, `--explain`, `--tenant`, `--token-file` and `--json`, and its earlier output.

use std::{
    error::Error,
    fs,
    io::{self, Write as _},
    path::PathBuf,
    process::ExitCode,
};

use clap::Args;
use reqwest::Method;
use serde_json::{Value, json};

use super::remote::{Remote, items, text};
use crate::{
    command::{
        Outcome,
        client::{QueryArguments, print},
    },
    settings::Settings,
};

#[derive(Args)]
pub(super) struct Query {
    #[command(flatten)]
    current: QueryArguments,
    #[arg(long)]
    id: Option<String>,
    #[arg(long, conflicts_with = "all", allow_hyphen_values = true)]
    cursor: Option<String>,
    #[arg(long)]
    explain: bool,
    #[arg(long, conflicts_with = "token_file")]
    tenant: Option<String>,
    #[arg(long)]
    token_file: Option<PathBuf>,
    #[arg(long)]
    json: bool,
}

impl Query {
    pub(super) async fn run(self, mut remote: Remote) -> Outcome {
        if let Some(token) = self.token(remote.settings.as_ref())? {
            remote.target.token = Some(token);
        }
        let mut query = self.current.body();
        if let Some(id) = &self.id {
            query["filter"] = json!({"and": [{"$id": id}, query["filter"]]});
        }
        query["cursor"] = json!(self.cursor);
        // Also selects the earlier form of the answer.
        query["explain"] = self.explain.into();
        loop {
            let answer = remote.send(Method::POST, "/v1/query", Some(&query)).await?;
            self.show(&answer)?;
            match answer.get("next_cursor") {
                Some(cursor) if self.current.all => query["cursor"] = cursor.clone(),
                _ => return Ok(ExitCode::SUCCESS),
            }
        }
    }

    /// The token in `--token-file`, or the one that the settings have for the tenant.
    fn token(&self, settings: Option<&Settings>) -> Result<Option<String>, Box<dyn Error>> {
        if let Some(file) = &self.token_file {
            let token = fs::read_to_string(file)
                .map_err(|error| format!("cannot read {}: {error}", file.display()))?;
            return Ok(Some(token.trim().to_owned()));
        }
        let default = settings.map(|it| it.default_tenant.as_str());
        let tenant = self.tenant.as_deref().or(default);
        let mut tokens = settings.into_iter().flat_map(|it| &it.query_tokens.0);
        let token = tokens.find(|(_, owner)| Some(owner.as_str()) == tenant);
        let is_open = settings.is_some_and(|it| it.query_tokens.0.is_empty() && !it.multi_tenant);
        match (token, &self.tenant) {
            (None, Some(named)) if !is_open || tenant != default => Err(format!(
                "the settings have no token for the tenant {named:?}; add one to query_tokens, or pass --token-file"
            )
            .into()),
            _ => Ok(token.map(|(token, _)| token.clone())),
        }
    }

    fn show(&self, answer: &Value) -> io::Result<()> {
        if self.json {
            return print(&answer.to_string());
        }
        for row in items(&answer["rows"]) {
            let stale = if row["stale"] == true {
                "  (stale)"
            } else {
                ""
            };
            print(&format!("{}\t{}{stale}", text(&row["id"]), row["view"]))?;
        }
        let mut notes = io::stderr();
        if let Some(plan) = answer.get("explain") {
            writeln!(notes, "{plan}")?;
        }
        let (checkpoint, scanned) = (&answer["checkpoint"], &answer["scanned"]["rows"]);
        writeln!(notes, "at event {checkpoint}, {scanned} views looked at")?;
        match answer["next_cursor"].as_str() {
            Some(cursor) if !self.current.all => writeln!(notes, "more: --cursor {cursor}"),
            _ => Ok(()),
        }
    }
}
