//! `quarantine list`, `show`, `retry` and `drop`.

use std::process::ExitCode;

use clap::Subcommand;
use reqwest::Method;

use super::remote::{Remote, escaped, items, text};
use crate::command::{Outcome, client::print};

#[derive(Subcommand)]
pub(super) enum Action {
    #[command(alias = "ls")]
    List {
        projection: String,
        #[arg(long)]
        json: bool,
    },
    Show {
        projection: String,
        sequence: u64,
    },
    Retry {
        projection: String,
        view: String,
        #[arg(long, default_value = "")]
        tenant: String,
    },
    Drop {
        projection: String,
        sequence: u64,
    },
}

impl Action {
    pub(super) async fn run(self, remote: &Remote) -> Outcome {
        let (Self::List { projection, .. }
        | Self::Show { projection, .. }
        | Self::Retry { projection, .. }
        | Self::Drop { projection, .. }) = &self;
        let path = format!("/quarantine/{}", escaped(projection));
        match &self {
            Self::List { json, .. } => {
                for event in items(&remote.get(&path).await?) {
                    let sequence = event["sequence"].to_string();
                    let [fault, view, reason] =
                        ["fault", "view", "reason"].map(|name| text(&event["record"][name]));
                    print(&if *json {
                        event.to_string()
                    } else {
                        format!("{sequence:>10} {fault} {view} {reason}")
                    })?;
                }
            }
            Self::Show { sequence, .. } => {
                for event in items(&remote.get(&format!("{path}/{sequence}")).await?) {
                    print(&format!("{:#}", event["record"]))?;
                }
            }
            Self::Retry { view, tenant, .. } => {
                let path = format!(
                    "{path}/retry?view={}&tenant={}",
                    escaped(view),
                    escaped(tenant)
                );
                let stuck = &remote.send(Method::POST, &path, None).await?["stuck"];
                if !stuck.is_null() {
                    let (sequence, reason) = (&stuck[0], text(&stuck[1]));
                    return Err(format!(
                        "event {sequence} still cannot be applied: {reason}; drop it, or deploy a program that can apply it"
                    )
                    .into());
                }
                print(&format!("no event of {view} is in quarantine"))?;
            }
            Self::Drop { sequence, .. } => {
                let path = format!("{path}/{sequence}");
                remote.send(Method::DELETE, &path, None).await?;
                print(&format!(
                    "event {sequence} will never be in the views of {projection}"
                ))?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}
