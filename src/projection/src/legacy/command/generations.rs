//! `rebuild`, `cutover`, `rollback`, `retire` and `verify`, with their earlier arguments and output.

use std::{
    error::Error,
    io::{self, Write as _},
    path::PathBuf,
    process::ExitCode,
};

use clap::{Args, Subcommand};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::remote::{POLL_INTERVAL, Remote, items, text};
use crate::{
    command::{Outcome, client::print},
    legacy::NO_PARTS,
};

/// The exit code of `verify` if views differ.
const DIFFERENT: u8 = 2;

#[derive(Subcommand)]
pub(super) enum Command {
    Rebuild {
        #[arg(long)]
        in_place: bool,
        #[arg(long)]
        tenant: Option<String>,
        #[arg(long)]
        view: Option<String>,
        #[arg(long)]
        from: Option<u64>,
        #[command(flatten)]
        asked: Asked,
    },
    Cutover(Asked),
    Rollback(Asked),
    Retire(Asked),
    Verify {
        projection: String,
        #[arg(long)]
        scratch: Option<PathBuf>,
        #[arg(long)]
        json: bool,
    },
}

#[derive(Args)]
pub(super) struct Asked {
    /// The type of the views, or a generation such as account@2.
    projection: String,
    #[arg(long)]
    json: bool,
    /// Do not wait for the end.
    #[arg(long)]
    detach: bool,
}

impl Command {
    pub(super) async fn run(self, remote: impl Fn() -> Result<Remote, Box<dyn Error>>) -> Outcome {
        let (mut command, asked) = match self {
            Self::Rebuild {
                in_place: false,
                tenant: None,
                view: None,
                from,
                asked,
            } => (json!({"command": "rebuild", "from": from}), asked),
            Self::Rebuild { .. } => return Err(NO_PARTS.into()),
            Self::Cutover(asked) => (json!({"command": "cutover"}), asked),
            Self::Rollback(asked) => (json!({"command": "rollback"}), asked),
            Self::Retire(asked) => {
                let command = json!({"command": "retire", "generation": asked.projection});
                (command, asked)
            }
            Self::Verify {
                projection,
                scratch,
                json,
            } => {
                if scratch.is_some() {
                    let warning = "ignoring --scratch: the node replays into its own store";
                    writeln!(io::stderr(), "projection: {warning}")?;
                }
                return verify(&remote()?, &projection, json).await;
            }
        };
        let remote = remote()?;
        command["projection"] = asked.projection.into();
        if command["command"] == "rollback" {
            // So that a request that is repeated goes back once.
            command["from"] = served(&remote, &command["projection"]).await?;
        }
        let mut done = remote
            .send(Method::POST, "/rebuild", Some(&command))
            .await?;
        let generation = text(&done["generation"]).to_owned();
        let progress = if done["goes_on"] == true && !asked.detach {
            let progress = follow(&remote, &generation).await?;
            done["goes_on"] = false.into();
            done["what"] = if progress["phase"] == "served" {
                "is served now".into()
            } else {
                "has caught up, and is served at the command".into()
            };
            Some(progress)
        } else {
            None
        };
        print(&if asked.json {
            json!({"done": done, "progress": progress}).to_string()
        } else {
            format!("{generation} {}", text(&done["what"]))
        })?;
        Ok(ExitCode::SUCCESS)
    }
}

/// The number of the served generation; null for an unknown type.
async fn served(remote: &Remote, view_type: &Value) -> Result<Value, Box<dyn Error>> {
    let plans = remote.get("/v1/projections").await?;
    Ok(plans[text(view_type)]["served"].clone())
}

/// Waits until `generation` is served, or only waits for an operator. Returns its progress.
async fn follow(remote: &Remote, generation: &str) -> Result<Value, Box<dyn Error>> {
    let (view_type, number) = generation.rsplit_once('@').unwrap_or_default();
    loop {
        let state = remote.get("/rebuild").await?;
        let progress = items(&state["progress"]).find(|it| it["generation"] == generation);
        if let Some(progress) = progress {
            let phase = &progress["phase"];
            if phase == "served" || phase == "caught-up" && state["cutover_by_command"] == true {
                return Ok(progress.clone());
            }
            if let Some(why) = phase["failed"]["why"].as_str() {
                return Err(format!("cannot build {generation}: {why}").into());
            }
        } else {
            let plans = remote.get("/v1/projections").await?;
            let state = &plans[view_type]["generations"][number]["state"];
            if !state.is_null() && state != "kept" {
                return Err(
                    format!("{generation} was retired or replaced; see projection status").into(),
                );
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn verify(remote: &Remote, projection: &str, json: bool) -> Outcome {
    let asked = json!({"projection": projection, "id": format!("v-{:08x}", fastrand::u32(..))});
    let outcome = loop {
        // The same id returns the verification that it has started.
        let mut state = remote.send(Method::POST, "/verify", Some(&asked)).await?;
        if !state["outcome"].is_null() {
            break state["outcome"].take();
        }
        sleep(POLL_INTERVAL).await;
    };
    let Some(verified) = outcome.get("verified") else {
        return Err(text(&outcome["failed"]["why"]).into());
    };
    let is_right = verified["different"] == 0;
    if json {
        print(&format!("{verified:#}"))?;
    } else {
        for difference in items(&verified["differences"]) {
            print(text(&difference["key"]))?;
        }
        print(&format!(
            "{} at event {}: {} views, {} differ, {} of them because of events in quarantine: {}",
            text(&verified["generation"]),
            verified["floor"],
            verified["views"],
            verified["different"],
            verified["excused"],
            if is_right { "right" } else { "WRONG" },
        ))?;
    }
    Ok(ExitCode::from(if is_right { 0 } else { DIFFERENT }))
}
