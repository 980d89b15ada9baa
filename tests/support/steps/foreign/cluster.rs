//! One foreign cluster: its start, and the check that it was not affected.

use std::{io::ErrorKind, net::TcpStream};

use trellis_domain::{Credential, Endpoint, ExternalNode, NodeHandle, NodeName, NodeState};
use trellis_harness::world::TrellisWorld;
use trellis_scenario::keep_mining;
use trellis_sessions::{StepError, StepResult};

use super::secret;
use crate::{chain_faucet, falsify::FalsifyingProxy};

pub(super) struct ForeignCluster {
    /// The cluster, in its own World.
    pub(super) world: TrellisWorld,
    requires_token: bool,
    pub(super) nodes: Vec<ForeignNode>,
}

pub(super) struct ForeignNode {
    pub(super) handle: NodeHandle,
    /// Opened at the start, if the node keeps idle connections open.
    connection: Option<TcpStream>,
    /// The proxy in front of the node, if its answers are falsified.
    pub(super) proxy: Option<FalsifyingProxy>,
}

impl ForeignCluster {
    pub(super) async fn start(
        world: &TrellisWorld,
        names: &[NodeName],
        requires_token: bool,
    ) -> StepResult<Self> {
        let first = names
            .first()
            .ok_or_else(|| StepError::new("a cluster has at least one node"))?;
        let mut foreign = world.foreign(world.folder().join(format!("foreign-{first}")))?;
        let app = foreign.app()?.name().as_str().to_owned();
        // Foreign Logos nodes are devchain nodes.
        let app = match app.as_str() {
            "logos-rehearsal" => "devchain".to_owned(),
            open if requires_token => format!("{open}-with-token"),
            _ => app,
        };
        let draft = foreign.draft()?;
        draft.app = Some(app.parse()?);
        if app == "devchain" {
            draft.chain.security_parameter = Some(200);
            draft.chain.resources.push(chain_faucet::funds());
        }
        foreign.boot(names.to_vec()).await?;
        let is_kv = foreign.kv().is_ok();
        match app.as_str() {
            "devchain" => foreign.run(&height_step(5)).await?,
            "litecoin" => {
                foreign
                    .run(&format!(
                        "When I mine 30 blocks on {first}\n{}",
                        height_step(30)
                    ))
                    .await?;
                keep_mining(foreign.chain()?, first).await?;
            }
            _ if is_kv => foreign.run("When I write 1 key").await?,
            _ => {}
        }
        let handles = names
            .iter()
            .map(|name| foreign.cluster()?.node(name).map_err(StepError::from));
        let nodes = handles.map(|handle| ForeignNode::new(handle?, is_kv));
        Ok(Self {
            nodes: nodes.collect::<StepResult<_>>()?,
            world: foreign,
            requires_token,
        })
    }

    pub(super) fn node(&mut self, name: &NodeName) -> Option<&mut ForeignNode> {
        let mut nodes = self.nodes.iter_mut();
        nodes.find(|node| node.handle.name() == name)
    }

    pub(super) fn external(&self) -> impl Iterator<Item = ExternalNode> {
        self.nodes.iter().map(|node| {
            let endpoint = Endpoint::new(node.endpoint().name().clone(), &node.url());
            ExternalNode {
                name: node.handle.name().clone(),
                endpoints: [endpoint.expect("it is the URL of an endpoint")].into(),
                credential: self.requires_token.then(|| Credential::Bearer(secret())),
                listed_in: "the foreign nodes".to_owned(),
            }
        })
    }

    /// Restarts all nodes with these configuration values.
    pub(super) async fn restart_with(&mut self, overrides: &[(&str, &str)]) -> StepResult {
        for node in &self.nodes {
            let values = overrides.iter();
            let values = values.map(|(path, value)| ((*path).to_owned(), (*value).to_owned()));
            let cluster = self.world.cluster()?.clone();
            cluster
                .restart_with(node.handle.name(), &values.collect())
                .await?;
        }
        Ok(())
    }

    /// Checks that every node that was not killed still has its process, data and connection.
    pub(super) async fn check_unaffected(&mut self) -> StepResult {
        let mut running = 0;
        for node in &self.nodes {
            let now = self.world.cluster()?.node(node.handle.name())?;
            if now.state == NodeState::Stopped {
                continue;
            }
            running += 1;
            if now.state != NodeState::Running || now.instance != node.handle.instance {
                return Err(StepError::new(format!(
                    "{now} is {}, or was restarted",
                    now.state
                )));
            }
            if !node.is_connected() {
                return Err(StepError::new(format!(
                    "the connection to {now} was closed"
                )));
            }
        }
        if running == self.nodes.len() && self.world.kv().is_ok() {
            self.world.run("Then no acknowledged write is lost").await?;
        }
        Ok(())
    }
}

impl ForeignNode {
    fn new(handle: NodeHandle, connects: bool) -> StepResult<Self> {
        let mut node = Self {
            handle,
            connection: None,
            proxy: None,
        };
        if connects {
            let address = node.endpoint().address().clone();
            let connection = TcpStream::connect((address.host(), address.port()))?;
            connection.set_nonblocking(true)?;
            node.connection = Some(connection);
        }
        Ok(node)
    }

    /// The endpoint for clients.
    fn endpoint(&self) -> &Endpoint {
        let endpoint = self.handle.endpoint("http");
        endpoint.expect("foreign nodes are nodes of applications with such an endpoint")
    }

    pub(super) fn url(&self) -> String {
        match &self.proxy {
            Some(proxy) => proxy.url(),
            None => self
                .endpoint()
                .url()
                .expose()
                .as_str()
                .trim_end_matches('/')
                .to_owned(),
        }
    }

    /// Whether the connection from the start is still open. There is nothing to read on it, because no request was sent.
    fn is_connected(&self) -> bool {
        let read = self.connection.as_ref().map(|open| open.peek(&mut [0]));
        read.is_none_or(|read| read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock))
    }
}

pub(super) fn height_step(height: u64) -> String {
    format!(
        "Then all nodes have at least {height} blocks and converged to within 5 blocks in 60 seconds"
    )
}
