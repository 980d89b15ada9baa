//! The earlier paths of the bindings. Use `trellis::systems` and `trellis::applications` instead.

/// See [`trellis::systems::bitcoin`].
pub mod bitcoin {
    pub use trellis::systems::bitcoin::BitcoinPort;
}

/// See [`trellis::systems::bitcoin`].
pub mod bitcoin_wallets {}

/// See [`trellis::systems::devchain`].
pub mod devchain {}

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
        let mut file = AppFile::load(file).map_err(|error| StepError::new(error.render(false)))?;
        file.name = name;
        Ok(LogosApp::new(file))
    }

    /// The program of the nodes of `app`.
    #[deprecated = "the application `logos` ships with Trellis"]
    pub fn program(app: &LogosApp) -> Program {
        match &app.file().program {
            Some(program) => Program::named(program, format!("see the file in {VARIABLE}")),
            None => Program::named(
                "a Logos node",
                format!("set {VARIABLE} to its application file; see docs/src/how-to/chains.md"),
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
