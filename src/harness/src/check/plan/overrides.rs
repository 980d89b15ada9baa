//! Overrides in a plan: refuses paths and values that do not fit the generated configuration.
//!
//! The application generates the files of sample nodes; nothing is written or started.

use std::{
    collections::{BTreeMap, HashMap},
    net::{Ipv4Addr, SocketAddr},
};

use cucumber::gherkin::Step;
use trellis_bootstrap::{
    Application, NodePlan, NodePort, PatchError, PeerPlan, PortSpec, apply_overrides,
    with_needed_copies,
};
use trellis_domain::{AppName, NodeName, Operation};
use trellis_requests::Text;
use trellis_sessions::chain::{ChainApp, ChainOptions};

use super::Planner;
use crate::world::Draft;

/// How many nodes the sample cluster has.
const SAMPLES: usize = 3;

/// A configuration file that an application generates.
pub(crate) struct Sample {
    file: String,
    text: String,
}

/// The sample configurations by application, each made once.
pub(crate) type Samples = HashMap<AppName, Vec<Sample>>;

/// The overrides of a scenario, with their steps.
#[derive(Default)]
pub(crate) struct Overrides {
    pub(super) of_nodes: Vec<(Option<NodeName>, [String; 2], Step)>,
    pub(super) of_deployment: Vec<([String; 2], Step)>,
}

impl Planner<'_> {
    /// Checks all overrides of the scenario, whose application is known now.
    pub(super) fn check_overrides(&mut self, samples: &mut Samples) {
        let overrides = std::mem::take(&mut self.cluster.overrides);
        // An application whose program is missing may not be able to generate anything.
        let Some(app) = self.installed_app() else {
            return;
        };
        let of_deployment = overrides.of_deployment.iter();
        let of_deployment: BTreeMap<String, String> =
            of_deployment.map(|(set, _)| set.clone().into()).collect();
        let of_nodes = overrides.of_nodes.iter();
        let of_nodes: BTreeMap<String, String> =
            of_nodes.map(|(_, set, _)| set.clone().into()).collect();
        for (node, set, step) in overrides.of_nodes {
            if node.is_some_and(|node| self.is_borrowed(&node)) {
                continue;
            }
            if self.cluster.described.is_some() {
                let wrong = self.incapable(Operation::PatchConfig, "nodes of a file");
                self.refuse(&step, wrong);
                continue;
            }
            let value = Some(&*set[1]).filter(|it| Text::from(*it).tags().is_empty());
            let has_config = app.inner.application().config_artifact().is_some();
            match app.file().check_override(&set[0], value, has_config) {
                Ok(false) => {}
                checked => {
                    self.refuse(&step, checked.err());
                    continue;
                }
            }
            // Kinds may have configurations of their own, which the start checks.
            if self.cluster.uses_kinds {
                continue;
            }
            let name = app.name().clone();
            let samples = samples.entry(name);
            let samples = samples.or_insert_with(|| samples_of(&**app.inner.application()));
            let refusal = || app.chain()?.check_override(&set[0], value?).err();
            let wrong = patch_error(samples, &set, &of_nodes);
            // Only the run knows a recorded value.
            let wrong =
                wrong.filter(|it| value.is_some() || !matches!(it, PatchError::BadValue { .. }));
            let wrong = wrong.map(|error| error.to_string());
            self.refuse(&step, wrong.or_else(|| Some(refusal()?.to_string())));
        }
        let Some(chain) = app.chain().filter(|_| !of_deployment.is_empty()) else {
            return;
        };
        if deployment_error(chain, of_deployment.clone()).is_none() {
            self.cluster.chain.deployment_overrides = of_deployment;
        } else {
            // Some overrides are valid only together, so each is tried by itself only to find the wrong step.
            for ([path, value], step) in overrides.of_deployment {
                let needed = with_needed_copies(&path, &value, &of_deployment);
                self.refuse(&step, deployment_error(chain, needed));
            }
        }
    }
}

/// The error of an override that fails on every sample.
fn patch_error(
    samples: &[Sample],
    [path, value]: &[String; 2],
    all: &BTreeMap<String, String>,
) -> Option<PatchError> {
    let overrides = with_needed_copies(path, value, all);
    let mut wrong = None;
    for Sample { file, text } in samples {
        match apply_overrides(file, text, &overrides) {
            Ok(_) => return None,
            Err(error) => wrong = wrong.or(Some(error)),
        }
    }
    // The length of a list depends on the cluster.
    let in_list = path.split('.').any(|key| key.parse::<usize>().is_ok());
    wrong.filter(|wrong| !(in_list && matches!(wrong, PatchError::UnknownPath { .. })))
}

/// The error of deployment overrides.
fn deployment_error(chain: &dyn ChainApp, overrides: BTreeMap<String, String>) -> Option<String> {
    let plain = ChainOptions::default();
    chain.deploy(&plain).ok()?;
    let options = ChainOptions {
        deployment_overrides: overrides,
        ..plain
    };
    chain.deploy(&options).err().map(|error| error.to_string())
}

/// The configurations of a founding and of a joining node, if the application generates them.
fn samples_of(app: &dyn Application) -> Vec<Sample> {
    let Some(config) = app.config_artifact() else {
        return Vec::new();
    };
    let sample = |founding| {
        let plans = plans(&app.ports(), founding);
        let peers: Vec<PeerPlan> = plans.iter().map(NodePlan::as_peer).collect();
        let files = app.artifacts(plans.first()?, &peers).ok()?;
        let file = files.into_iter().find(|file| file.path == config)?;
        Some(Sample {
            text: String::from_utf8_lossy(&file.content).into_owned(),
            file: file.path,
        })
    };
    [true, false].into_iter().filter_map(sample).collect()
}

fn plans(ports: &[PortSpec], founding: bool) -> Vec<NodePlan> {
    let port = |(number, spec): (u16, &PortSpec)| {
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, number));
        (spec.endpoint.clone(), NodePort::at(listen, spec.scheme))
    };
    let plan = |(index, name): (u64, NodeName)| NodePlan {
        name,
        index,
        network: "sample".to_owned(),
        founding,
        ports: (1..).zip(ports).map(port).collect(),
        config_dir: "/sample/config".into(),
        data_dir: "/sample/data".into(),
    };
    (1..).zip(Draft::names(SAMPLES)).map(plan).collect()
}
