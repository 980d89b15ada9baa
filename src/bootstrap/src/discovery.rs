//! Finds the borrowed nodes of a scenario, and checks whether they are enough. `identity` requests their identities.

use std::{sync::Arc, time::Duration};

use trellis_clock::timeout;
use trellis_domain::{
    AttachSpec, CapabilitySet, Credential, ExternalNode, NetworkIdentity, NodeSighting, Origin,
    ReadinessTally, ReadinessVerdict, ScenarioSources, ScenarioSpec,
};

use crate::{
    Application, AttachError, AttachProvider, BootstrapError, BootstrapRequest, Discovery, Missing,
    MissingNode, NodeOperations,
};

/// The deadline for an attach provider.
const DISCOVER_WITHIN: Duration = Duration::from_secs(30);

/// The borrowed nodes of a scenario.
#[derive(Default)]
pub(crate) struct Borrowed {
    /// The attached and the external nodes.
    pub(crate) sightings: Vec<NodeSighting>,
    /// Expected nodes that were not found.
    pub(crate) missing: Vec<MissingNode>,
    /// Executes operations on attached nodes that the scenario opts in.
    pub(crate) operations: Option<Arc<dyn NodeOperations>>,
}

/// Step 1: validates the sources and finds the attach provider.
///
/// # Errors
/// Invalid sources, or an unknown provider.
pub(crate) fn resolve(
    request: &BootstrapRequest,
) -> Result<Option<(&AttachSpec, &dyn AttachProvider)>, BootstrapError> {
    let sources = &request.spec.sources;
    sources.validate()?;
    let ScenarioSources::Attached { attach, .. } = sources else {
        return Ok(None);
    };
    let mut providers = request.attach.iter();
    match providers.find(|provider| provider.name() == attach.provider) {
        Some(provider) => Ok(Some((attach, &**provider))),
        None => Err(BootstrapError::NoAttachProvider {
            attach: attach.to_string(),
            hint: hint(&attach.provider, &request.attach),
        }),
    }
}

fn hint(wanted: &str, registered: &[Arc<dyn AttachProvider>]) -> String {
    let names: Vec<&str> = registered.iter().map(|provider| provider.name()).collect();
    let similarity = |name: &str| strsim::jaro(wanted, name);
    match names
        .iter()
        .max_by(|a, b| similarity(a).total_cmp(&similarity(b)))
    {
        Some(nearest) => format!("did you mean {nearest:?}? known: {}", names.join(", ")),
        None => "none is registered in this run".to_owned(),
    }
}

/// Step 2: finds the nodes of the attached cluster, and adds the external ones.
///
/// # Errors
/// A failed discovery, no nodes, or too few nodes for the readiness policy.
pub(crate) async fn discover(
    request: &BootstrapRequest,
    attach: Option<(&AttachSpec, &dyn AttachProvider)>,
) -> Result<Borrowed, BootstrapError> {
    let mut borrowed = Borrowed::default();
    if let Some((attach, provider)) = attach {
        let found = query_provider(attach, provider).await?;
        check_found(&request.spec, attach, &found)?;
        for missing in &found.missing {
            request.progress.note(&format!(
                "the cluster {attach} lacks {missing}; continuing without it"
            ));
        }
        let credential = request.spec.attached_credential.as_ref();
        let offered = offered(provider, &found);
        borrowed.sightings = attached(&*request.app, attach, &found, offered, credential);
        borrowed.missing = found.missing;
        borrowed.operations = found.operations;
    }
    let listed = request.spec.sources.external();
    let external = listed.iter().map(|node| external(&*request.app, node));
    borrowed.sightings.extend(external);
    Ok(borrowed)
}

async fn query_provider(
    attach: &AttachSpec,
    provider: &dyn AttachProvider,
) -> Result<Discovery, BootstrapError> {
    let found = timeout(DISCOVER_WITHIN, provider.discover(&attach.cluster)).await;
    let name = provider.name();
    let late = |_| AttachError::Failed {
        cluster: attach.cluster.clone(),
        source: format!("{name} did not answer within {DISCOVER_WITHIN:?}").into(),
    };
    let found = found.map_err(late).flatten();
    found.map_err(|source| BootstrapError::Attach {
        attach: attach.to_string(),
        source,
    })
}

/// Rejects a cluster without nodes or with too few nodes for the policy.
fn check_found(
    spec: &ScenarioSpec,
    attach: &AttachSpec,
    found: &Discovery,
) -> Result<(), BootstrapError> {
    if found.nodes.is_empty() {
        return Err(BootstrapError::NothingFound {
            attach: attach.to_string(),
            missing: Missing(found.missing.clone()),
        });
    }
    if can_be_met(spec, found) {
        return Ok(());
    }
    Err(BootstrapError::TooFewFound {
        attach: attach.to_string(),
        policy: spec.readiness,
        found: found.nodes.len(),
        missing: Missing(found.missing.clone()),
    })
}

/// Whether the policy is met if all found nodes become ready.
fn can_be_met(spec: &ScenarioSpec, found: &Discovery) -> bool {
    let ready = found.nodes.len() + spec.sources.external().len();
    let best = ReadinessTally {
        total: ready + found.missing.len(),
        ready,
        ..ReadinessTally::default()
    };
    spec.readiness.judge(best) == ReadinessVerdict::Ready
}

/// Step 3 for attached nodes: a node supports the operations that both its application and the provider (`offered`) support.
fn attached(
    app: &dyn Application,
    attach: &AttachSpec,
    found: &Discovery,
    offered: CapabilitySet,
    default_credential: Option<&Credential>,
) -> Vec<NodeSighting> {
    let sighting = |node: &crate::DiscoveredNode| {
        let origin = Origin::Attached {
            cluster: attach.to_string(),
        };
        let mut sighting = NodeSighting::new(node.name.clone(), origin);
        sighting.capabilities = CapabilitySet::BORROWED
            .union(offered.intersection(node.capabilities))
            .intersection(app.capabilities());
        sighting.endpoints.clone_from(&node.endpoints);
        sighting.credential = node.credential.as_ref().or(default_credential).cloned();
        sighting.network = authenticated(sighting.credential.as_ref());
        sighting
    };
    found.nodes.iter().map(sighting).collect()
}

/// The operations that the provider supports for nodes that are opted in.
fn offered(provider: &dyn AttachProvider, found: &Discovery) -> CapabilitySet {
    match found.operations {
        Some(_) => provider.capabilities().intersection(CapabilitySet::OPT_IN),
        None => CapabilitySet::NONE,
    }
}

/// Step 3 for external nodes, which support only query and submit.
fn external(app: &dyn Application, node: &ExternalNode) -> NodeSighting {
    let origin = Origin::External {
        listed_in: node.listed_in.clone(),
    };
    let mut sighting = NodeSighting::new(node.name.clone(), origin);
    sighting.capabilities = CapabilitySet::BORROWED.intersection(app.capabilities());
    sighting.endpoints.clone_from(&node.endpoints);
    sighting.credential.clone_from(&node.credential);
    sighting.network = authenticated(node.credential.as_ref());
    sighting
}

/// The network identity that follows from a credential.
fn authenticated(credential: Option<&Credential>) -> NetworkIdentity {
    NetworkIdentity {
        auth: credential.map(|credential| credential.class().to_owned()),
        ..NetworkIdentity::default()
    }
}
