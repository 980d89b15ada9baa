//! "Keep a cluster" and "Record a run": the `trellis` command of a test crate.

use std::{env, process::ExitCode};

// Edit: this was `devchain::DevchainApp`.
use openraft_kv::OpenRaftKv;
use trellis::systems::devchain::DevchainApp;
use trellis::{LocalConfig, LocalDeployer, command::Trellis};
use trellis_static::StaticProvider;

use crate::recorded;

pub fn main() -> ExitCode {
    // The programs of this package are built side by side.
    let node = env::current_exe().unwrap_or_default();
    let kv = OpenRaftKv::new(node.with_file_name("openraft-kv-node"));
    let more = |trellis: Trellis| match env::var_os("WITH_OWN_PARTS") {
        None => trellis,
        Some(_) => trellis
            .deployer("own", |_| {
                println!("the backend `own` was chosen");
                LocalDeployer::new(LocalConfig::default())
            })
            .attach_provider(tests::signals::Signals),
    };
    more(Trellis::new())
        .app(kv.clone())
        .app(DevchainApp::new(node.with_file_name("devchain-node")))
        .recorded("openraft-kv", move |nodes| {
            vec![recorded::leaders(&kv, nodes)]
        })
        .recorded("devchain", |nodes| vec![recorded::heads(nodes)])
        .deployer("local", |settings| {
            LocalDeployer::new(LocalConfig {
                ports: settings.ports.clone(),
                ..LocalConfig::default()
            })
        })
        .attach_provider(StaticProvider::new(|name| env::var(name).ok()))
        .main()
}
