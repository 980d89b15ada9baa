//! The owners of foreign nodes in 9009a13. Each now names the applications that those nodes need.

#![allow(deprecated)]

/// Foreign openraft-kv nodes.
pub mod outsiders {
    use std::path::PathBuf;

    use openraft_kv::OpenRaftKv;
    use trellis::{SuiteApp, steps::legacy::Outsiders, systems::openraft::OpenRaftPort};

    use crate::{signals::Signals, steps::foreign::secret};

    /// The applications `openraft-kv` and `openraft-kv-with-token`.
    #[deprecated = "register both applications"]
    pub struct RaftOutsiders(OpenRaftKv);

    impl RaftOutsiders {
        /// For the node program at `program`. All values of `Signals` find the same nodes.
        pub fn new(program: impl Into<PathBuf>, _: Signals) -> Self {
            Self(OpenRaftKv::new(program))
        }
    }

    impl Outsiders for RaftOutsiders {
        fn applications(&self) -> Vec<SuiteApp> {
            let name = "openraft-kv-with-token"
                .parse()
                .expect("it is a valid name");
            let closed = self.0.clone().with_token(secret()).called(name);
            let bound =
                |app: OpenRaftKv| SuiteApp::new(app.clone()).with_kv(OpenRaftPort::new(app));
            vec![bound(self.0.clone()), bound(closed)]
        }
    }
}

/// Foreign devchain nodes.
pub mod chain_outsiders {
    use std::path::PathBuf;

    use trellis::{
        SuiteApp,
        steps::legacy::Outsiders,
        systems::{devchain, logos::LogosPort},
    };

    /// The application `devchain`.
    #[deprecated = "register the application"]
    pub struct ChainOutsiders(PathBuf);

    impl ChainOutsiders {
        /// For the node program at `program`.
        pub fn new(program: impl Into<PathBuf>) -> Self {
            Self(program.into())
        }
    }

    impl Outsiders for ChainOutsiders {
        fn applications(&self) -> Vec<SuiteApp> {
            let app = devchain::application("devchain", &self.0);
            vec![SuiteApp::new(app.clone()).with_chain(LogosPort::devchain(app))]
        }
    }
}

/// Foreign nodes of the Bitcoin family.
pub mod bitcoin_outsiders {
    use trellis::{
        SuiteApp,
        steps::legacy::Outsiders,
        systems::bitcoin::{BitcoinPort, Flavour},
    };

    use crate::steps::foreign::secret;

    /// The application of a chain, with the password of foreign nodes.
    #[deprecated = "register the application"]
    pub struct BitcoinOutsiders(Flavour);

    impl BitcoinOutsiders {
        /// For this chain.
        pub fn new(flavour: Flavour) -> Self {
            Self(flavour)
        }
    }

    impl Outsiders for BitcoinOutsiders {
        fn applications(&self) -> Vec<SuiteApp> {
            let app = self.0.application(secret());
            vec![SuiteApp::new(app.clone()).with_chain(BitcoinPort::new(app))]
        }
    }
}

/// Foreign etcd nodes.
pub mod etcd_outside {
    use trellis::{AppFile, FileApp, SuiteApp, steps::legacy::Outsiders, systems::Starter};

    /// The application `etcd` that `trellis init` writes.
    #[deprecated = "register the application"]
    pub struct EtcdOutsiders;

    impl Outsiders for EtcdOutsiders {
        fn applications(&self) -> Vec<SuiteApp> {
            let text = Starter::find("etcd").expect("it ships").file;
            let file = AppFile::parse("etcd".as_ref(), text).expect("it is valid");
            vec![SuiteApp::new(FileApp::new(file))]
        }
    }
}
