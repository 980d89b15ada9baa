//! The main test: runs every feature in `features/` on real nodes.
//!
//! This is the composition root, which registers applications. `cargo test --test cucumber -- --help` lists its options.

use std::{path::Path, process::ExitCode, sync::Arc};

use openraft_kv::OpenRaftKv;
use test_support::{
    port_conflict::PortConflict,
    signals::Signals,
    sleeper::Sleeper,
    steps::{Programs, foreign},
};
use trellis::{
    AppFile, FileApp, Program, SuiteApp,
    command::Trellis,
    systems::{
        bitcoin::{BitcoinApp, BitcoinPort},
        devchain,
        logos::{self, LogosPort},
        openraft::OpenRaftPort,
    },
};

fn main() -> ExitCode {
    // These replace the shipped applications, whose nodes would run this large program.
    let program = env!("CARGO_BIN_EXE_openraft-kv-node");
    let app = OpenRaftKv::new(program);
    if Programs::is_trellis() {
        return Trellis::new().app(app).main();
    }
    let devchain = env!("CARGO_BIN_EXE_devchain-node");
    let devchain_app = devchain::application("devchain", devchain);
    let rehearsal = logos::rehearsal(devchain);
    let litecoin = BitcoinApp::litecoin(foreign::secret());
    Programs {
        cfgsync_server: env!("CARGO_BIN_EXE_cfgsync-server-command").into(),
        cfgsync_client: env!("CARGO_BIN_EXE_cfgsync-client-command").into(),
    }
    .install();
    let squatted = PortConflict::new(app.clone());
    let closed = app.clone().with_token(foreign::secret());
    let closed = closed.called("openraft-kv-with-token".parse().expect("a valid name"));
    let fetching = include_str!("../fixtures/openraft-kv/fetching.toml");
    let mut fetching =
        AppFile::parse("openraft-kv-fetching".as_ref(), fetching).expect("a valid file");
    fetching.program = Some(env!("CARGO_BIN_EXE_cfgsync-client-command").into());
    let fetching = FileApp::new(fetching).with_value("node", program);
    let described = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/apps");
    trellis::harness(Path::new(env!("CARGO_MANIFEST_DIR")).join("../features"))
        .app(SuiteApp::new(app.clone()).with_kv(OpenRaftPort::new(app.clone())))
        .app(SuiteApp::new(fetching).with_kv(OpenRaftPort::new(app.clone())))
        .app(SuiteApp::new(squatted).with_kv(OpenRaftPort::new(app)))
        .app(SuiteApp::new(closed.clone()).with_kv(OpenRaftPort::new(closed)))
        .app(SuiteApp::new(devchain_app.clone()).with_chain(LogosPort::devchain(devchain_app)))
        .app(
            SuiteApp::new(litecoin.clone())
                .with_chain(BitcoinPort::new(litecoin))
                .needs(Program::named("litecoind", "apt-get install litecoind")),
        )
        // The binding for real Logos nodes.
        .app(SuiteApp::new(rehearsal.clone()).with_chain(LogosPort::new(rehearsal)))
        // Shows the result of scenarios whose application is incomplete.
        .app(
            SuiteApp::new(Sleeper::called("unavailable")).needs(Program::named(
                "trellis-no-such-program",
                "apt-get install trellis-no-such-package",
            )),
        )
        .app_files(described)
        .attach_providers(|_| vec![Arc::new(Signals)])
        .target_dir(Path::new(env!("CARGO_TARGET_TMPDIR")).join("../trellis"))
        .run_with(test_support::machine::harness_arguments())
}
