//! `/rebuild`: generations in their earlier form, and commands as decisions.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Extension, Json, Router, extract::State, routing::get};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{conflict, decide, gone, resolve};
use crate::{
    decisions::{Decision, GenerationState, ViewPlan},
    health::Report,
    http::{Api, ApiError},
    legacy::NO_PARTS,
    settings::Cutover,
    shards::ShardSet,
    types::{ViewTable, ViewType},
};

/// For each type, the id of the last rebuild that this node was asked for, and its generation.
type Begun = Arc<Mutex<BTreeMap<ViewType, (String, u32)>>>;

#[derive(Deserialize)]
#[serde(tag = "command", rename_all = "kebab-case")]
enum Command {
    Rebuild {
        projection: String,
        from: Option<u64>,
        id: Option<String>,
    },
    RebuildInPlace,
    RebuildPart,
    Cutover {
        projection: String,
    },
    Rollback {
        projection: String,
        /// The generation that must be served, so that a repeated request goes back once.
        from: Option<u32>,
    },
    Retire {
        generation: String,
    },
}

pub(super) fn routes() -> Router<Api> {
    Router::new()
        .route("/rebuild", get(show).post(obey))
        .layer(Extension(Begun::default()))
}

async fn show(State(api): State<Api>, Extension(begun): Extension<Begun>) -> Json<Value> {
    let begun = begun.lock().await.clone();
    let report = api.health.report();
    let (mut types, mut all) = (Vec::new(), Vec::new());
    for (view_type, (plan, _)) in api.node.plans() {
        let mut kept = BTreeMap::new();
        for (&number, generation) in &plan.generations {
            let state = match generation.state {
                GenerationState::Retired => continue,
                _ if number == plan.served => json!("served"),
                GenerationState::Kept => json!("shadow"),
                GenerationState::Old { since } if number < plan.served => {
                    json!({"old": {"since": since}})
                }
                GenerationState::Old { since } => json!({"rejected": {"since": since}}),
            };
            let is_rebuilt = plan.generations.keys().any(|other| *other < number);
            if generation.state == GenerationState::Kept && is_rebuilt {
                let table = ViewTable::new(&view_type, number).to_string();
                all.push(progress(&api, &report, &table, number == plan.served));
            }
            let (program, from) = (&generation.hash, generation.from);
            let mut generation = json!({"state": state, "program": program, "from": from});
            if let Some((id, _)) = begun.get(&view_type).filter(|it| it.1 == number) {
                generation["rebuild"] = id.as_str().into();
            }
            kept.insert(number, generation);
        }
        let before: Vec<_> = previous(&plan).collect();
        let generations = json!({"served": plan.served, "kept": kept, "before": before});
        types.push(json!({"view_type": view_type, "generations": generations}));
    }
    let by_command = api.node.settings.cutover == Cutover::Command;
    Json(json!({"types": types, "progress": all, "cutover_by_command": by_command}))
}

/// The phase is that of the cluster; `done` is the checkpoint of this node. The rate is not measured.
fn progress(api: &Api, report: &Report, table: &str, is_served: bool) -> Value {
    let here = report.generations.iter().find(|it| it.projection == table);
    let members = api.node.members().borrow().clone();
    let held = members.values().filter_map(|it| it.holds.get(table));
    let caught_up: ShardSet = held.map(|held| held.caught_up).collect();
    let phase = match here.and_then(|it| it.blocked.as_ref()) {
        _ if is_served => json!("served"),
        Some(why) => json!({"failed": {"why": why}}),
        None if caught_up == ShardSet::ALL => json!("caught-up"),
        None => json!("replaying"),
    };
    json!({
        "generation": table,
        "purpose": "serve",
        "phase": phase,
        "done": here.map_or(0, |it| it.checkpoint),
        "total": report.stream_last,
        "rate": 0.0,
        "seconds_to_go": null,
    })
}

async fn obey(
    State(api): State<Api>,
    Extension(begun): Extension<Begun>,
    Json(command): Json<Command>,
) -> Result<Json<Value>, ApiError> {
    let done = match command {
        Command::RebuildInPlace | Command::RebuildPart => return Err(gone(NO_PARTS)),
        Command::Rebuild {
            projection,
            from,
            id,
        } => rebuild(&api, &begun, &projection, from.unwrap_or(1), id).await?,
        Command::Cutover { projection } => {
            let (view_type, named, plan) = resolve(&api, &projection)?;
            let generation = named.or_else(|| building(&plan)).ok_or_else(|| {
                conflict(format!(
                    "no new generation of {view_type} is being built; run projection rebuild {view_type}"
                ))
            })?;
            serve(&api, &view_type, generation).await?;
            done(&view_type, generation, "is served now", false)
        }
        Command::Rollback { projection, from } => rollback(&api, &projection, from).await?,
        Command::Retire { generation } => retire(&api, &generation).await?,
    };
    Ok(Json(done))
}

/// Starts a generation, unless the same one is being built or was asked for by the same id.
async fn rebuild(
    api: &Api,
    begun: &Begun,
    name: &str,
    from: u64,
    id: Option<String>,
) -> Result<Value, ApiError> {
    let mut begun = begun.lock().await;
    let (view_type, _, plan) = resolve(api, name)?;
    let declared = api.node.manifest.find(view_type.as_str());
    let repeated = begun.get(&view_type);
    let repeated = repeated.filter(|(known, _)| Some(known) == id.as_ref());
    let same = building(&plan).filter(|number| {
        let built = &plan.generations[number];
        built.from == from && declared.is_some_and(|it| it.program.hash() == built.hash)
    });
    let known = repeated.map(|(_, number)| *number).or(same);
    let generation = if let Some(known) = known {
        known
    } else {
        let projection = view_type.clone();
        let decision = Decision::Rebuild { projection, from };
        let plan = decide(api, decision).await?;
        building(&plan).expect("a rebuild adds a generation")
    };
    let mut done = if generation == plan.served {
        done(&view_type, generation, "is served already", false)
    } else if known.is_some() {
        done(&view_type, generation, "goes on being made", true)
    } else {
        done(&view_type, generation, "is being made", true)
    };
    if let Some(id) = id {
        done["rebuild"] = id.as_str().into();
        begun.insert(view_type, (id, generation));
    }
    Ok(done)
}

async fn rollback(api: &Api, name: &str, from: Option<u32>) -> Result<Value, ApiError> {
    let (view_type, _, plan) = resolve(api, name)?;
    if let Some(from) = from.filter(|from| *from != plan.served) {
        return Err(conflict(format!(
            "cannot roll back from {view_type}@{from}: generation {} is served",
            plan.served
        )));
    }
    let generation = previous(&plan).last().ok_or_else(|| {
        conflict(format!(
            "no earlier generation of {view_type} is kept; put its program into the manifest, and run projection rebuild {view_type}"
        ))
    })?;
    serve(api, &view_type, generation).await?;
    Ok(done(&view_type, generation, "is served again", false))
}

/// Retires one generation, or all of a type that were served before.
async fn retire(api: &Api, name: &str) -> Result<Value, ApiError> {
    let (view_type, named, plan) = resolve(api, name)?;
    let old = plan.generations.iter();
    let old = old.filter(|(_, it)| matches!(it.state, GenerationState::Old { .. }));
    let all: Vec<_> = named.map_or_else(|| old.map(|(number, _)| *number).collect(), |it| vec![it]);
    for &generation in &all {
        let projection = view_type.clone();
        let decision = Decision::Retire {
            projection,
            generation,
        };
        decide(api, decision).await?;
    }
    Ok(match all.last() {
        Some(last) => done(&view_type, *last, "is being cleared", false),
        None => done(&view_type, plan.served, "has no earlier generation", false),
    })
}

async fn serve(api: &Api, view_type: &ViewType, generation: u32) -> Result<(), ApiError> {
    let decision = Decision::Serve {
        projection: view_type.clone(),
        generation,
    };
    decide(api, decision).await?;
    Ok(())
}

/// The newest generation that is being built.
fn building(plan: &ViewPlan) -> Option<u32> {
    let mut all = plan.generations.iter();
    let built =
        all.rfind(|(number, it)| **number != plan.served && it.state == GenerationState::Kept);
    built.map(|(number, _)| *number)
}

/// The generations that a rollback can return to, the first choice last.
fn previous(plan: &ViewPlan) -> impl Iterator<Item = u32> {
    let earlier = plan.generations.range(..plan.served);
    let old = earlier.filter(|(_, it)| matches!(it.state, GenerationState::Old { .. }));
    old.map(|(number, _)| *number)
}

fn done(view_type: &ViewType, generation: u32, what: &str, goes_on: bool) -> Value {
    let generation = ViewTable::new(view_type, generation).to_string();
    json!({"generation": generation, "what": what, "goes_on": goes_on})
}
