//! Rough peers: the proxies before the nodes of a local public chain.

use cucumber::gherkin::Step;
use readable::joined;
use rough_proxy::RoughProxy;
use trellis_domain::{Endpoint, NodeHandle, NodeInventory, NodeName};
use trellis_harness::phrase::roughness_of;
use trellis_sessions::{StepError, StepResult};

/// The nodes of a local public chain, of which the rough ones have the addresses of their proxies.
#[derive(Debug)]
pub(super) struct RoughPeers {
    pub(super) nodes: NodeInventory,
    proxies: Vec<(NodeName, RoughProxy)>,
}

impl RoughPeers {
    /// Starts a proxy for each HTTP port of each peer in the table of `step`. `public` is the local public chain, if there is one.
    pub(super) async fn start(step: &Step, public: Option<&NodeInventory>) -> StepResult<Self> {
        let habits =
            roughness_of(step, public.map(NodeInventory::len)).map_err(StepError::mistake)?;
        let mut nodes = public.cloned().unwrap_or_default();
        let mut proxies = Vec::new();
        for (name, roughness) in habits {
            let node = nodes.node(&name)?.clone();
            let mut endpoints = node.endpoints.clone();
            for real in http_endpoints(&node)? {
                let proxy = RoughProxy::start([real.url().expose()], roughness.clone()).await?;
                endpoints.remove(real);
                endpoints.insert(Endpoint::new(real.name().clone(), &proxy.url())?);
                proxies.push((name.clone(), proxy));
            }
            nodes.publish(&name, &endpoints)?;
        }
        Ok(Self { nodes, proxies })
    }

    /// The requests so far, as a sentence.
    pub(super) fn requests(&self) -> String {
        let counts = self.proxies.iter();
        let counts = counts.map(|(name, proxy)| format!("{} to {name}", proxy.requests()));
        format!("requests to rough peers: {}", joined(counts, ", "))
    }
}

fn http_endpoints(node: &NodeHandle) -> StepResult<Vec<&Endpoint>> {
    let with = |scheme| {
        let endpoints = node.endpoints.iter();
        endpoints.filter(move |it| it.url().expose().scheme() == scheme)
    };
    if with("http").next().is_none() || with("https").next().is_some() {
        return Err(StepError::mistake(format!(
            "cannot make {} rough: that needs an HTTP port, and none with TLS",
            node.name()
        )));
    }
    Ok(with("http").collect())
}
