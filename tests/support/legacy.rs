//! The earlier paths of the bindings. Use `trellis::systems` and `trellis::applications` instead.

mod foreign;

pub use foreign::{bitcoin_outsiders, chain_outsiders, etcd_outside, outsiders};

use crate::steps::Programs;

/// The programs that `Harness::cfgsync_commands` has set.
#[expect(deprecated)]
pub(crate) fn programs() -> Option<Programs> {
    trellis_steps::legacy::cfgsync_commands().map(|commands| Programs {
        cfgsync_server: commands.server.clone(),
        cfgsync_client: commands.client.clone(),
    })
}

/// See [`crate::port_conflict`].
#[expect(deprecated)]
pub mod squatter {
    use openraft_kv::OpenRaftKv;

    use crate::port_conflict::PortConflict;

    /// Makes the application `openraft-kv-squatted`.
    #[deprecated = "use `PortConflict`"]
    pub struct Squatted;

    impl Squatted {
        /// `app` with a conflict on the first port.
        #[expect(clippy::new_ret_no_self)]
        pub fn new(app: OpenRaftKv) -> PortConflict {
            let mut app = PortConflict::new(app);
            app.name = "openraft-kv-squatted".parse().expect("it is a valid name");
            app
        }
    }
}

/// See [`trellis::systems::bitcoin`].
pub mod bitcoin {
    pub use trellis::systems::bitcoin::BitcoinPort;
}

/// See [`trellis::systems::bitcoin`].
pub mod bitcoin_wallets {}

/// See [`trellis::systems::devchain`].
#[expect(deprecated)]
pub mod devchain {
    use std::path::PathBuf;

    use trellis::systems::{devchain::application, logos::LogosPort};

    /// Makes the chain port of devchain.
    #[deprecated = "use `LogosPort::devchain`"]
    pub struct DevchainPort;

    impl DevchainPort {
        /// The port for the node program at `program`.
        #[expect(clippy::new_ret_no_self)]
        pub fn new(program: impl Into<PathBuf>) -> LogosPort {
            LogosPort::devchain(application("devchain", program))
        }
    }
}

/// See [`trellis::systems::openraft`].
pub mod openraft {
    pub use trellis::systems::openraft::OpenRaftPort;
}

/// See [`trellis::systems::logos`].
pub mod logos {
    use std::path::Path;

    pub use trellis::systems::{
        devchain::application as devchain,
        logos::{LogosPort, VARIABLE},
    };
    use trellis::{AppFile, Program, StepError, StepResult, systems::logos::LogosApp};

    /// Real Logos nodes of the application file `file`. Without a file, only running nodes can be used.
    ///
    /// # Errors
    /// The first problem in the file.
    #[deprecated = "the application `logos` ships with Trellis"]
    pub fn logos(file: Option<&Path>) -> StepResult<LogosApp> {
        let name = "logos".parse()?;
        let Some(file) = file else {
            return Ok(LogosApp::new(AppFile::without_file(name)));
        };
        trellis::systems::logos::load(file).map_err(|error| StepError::new(error.render(false)))
    }

    /// The program of the nodes of `app`.
    #[deprecated = "the application `logos` ships with Trellis"]
    pub fn program(app: &LogosApp) -> Program {
        match &app.file().program {
            Some(program) => Program::named(program, format!("see the file in {VARIABLE}")),
            None => Program::named(
                "a Logos node",
                format!("set {VARIABLE} to its application file; see docs/src/how-to/logos.md"),
            ),
        }
    }
}

/// etcd needs only its application file.
#[expect(deprecated)]
pub mod etcd_kv {
    use std::sync::Arc;

    use trellis::{
        AppFile, FileApp, NodeHandle, async_trait,
        kv::{FileKv, KvError, Read, ReplicaView, ReplicatedKv},
        observation::ObservedSource,
        systems::Starter,
    };

    pub use node_http::client as http_client;

    /// The key-value port of the file that `trellis init etcd` writes.
    #[deprecated = "use the tables `[client]` and `[replica]`, which `trellis init etcd` writes"]
    pub struct EtcdPort(FileKv);

    impl EtcdPort {
        /// The port, with this HTTP client.
        pub fn new(http: reqwest::Client) -> Self {
            let text = Starter::find("etcd").expect("it ships").file;
            let file = AppFile::parse("etcd".as_ref(), text).expect("it is valid");
            Self(FileKv::of(&FileApp::new(file).with_http(http)).expect("it has a client"))
        }
    }

    #[async_trait]
    impl ReplicatedKv for EtcdPort {
        fn for_cluster(&self) -> Option<Arc<dyn ReplicatedKv>> {
            self.0.for_cluster()
        }

        async fn view(&self, nodes: &[ObservedSource<NodeHandle>]) -> ReplicaView {
            self.0.view(nodes).await
        }

        async fn put(&self, node: &NodeHandle, key: &str, value: &str) -> Result<(), KvError> {
            self.0.put(node, key, value).await
        }

        async fn get(
            &self,
            node: &NodeHandle,
            key: &str,
            read: Read,
        ) -> Result<Option<String>, KvError> {
            self.0.get(node, key, read).await
        }

        async fn add_learner(&self, leader: &NodeHandle, node: &NodeHandle) -> Result<(), KvError> {
            self.0.add_learner(leader, node).await
        }

        async fn set_voters(
            &self,
            leader: &NodeHandle,
            voters: &[NodeHandle],
        ) -> Result<(), KvError> {
            self.0.set_voters(leader, voters).await
        }
    }
}
