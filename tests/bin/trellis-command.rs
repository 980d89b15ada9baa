//! The `trellis` command with the applications of the suite, built with it so that the suite knows its path.

use std::{env, process::ExitCode};

use openraft_kv::OpenRaftKv;
use trellis::{
    command::Trellis,
    scenario::ScenarioApp,
    systems::{devchain, logos::LogosPort, openraft::OpenRaftPort},
};

fn main() -> ExitCode {
    // The programs of this package are in one folder.
    let node = env::current_exe().unwrap_or_default();
    let kv = OpenRaftKv::new(node.with_file_name("openraft-kv-node"));
    let devchain = devchain::application("devchain", node.with_file_name("devchain-node"));
    Trellis::new()
        .app(ScenarioApp::from(kv.clone()).with_kv(OpenRaftPort::new(kv)))
        .app(ScenarioApp::from(devchain.clone()).with_chain(LogosPort::devchain(devchain)))
        .main()
}
