//! The composition root of the feature suite, from which several pages take their excerpts.

use std::{env, path::Path, process::ExitCode, sync::Arc};

use bitcoin_node::{BitcoinApp, Flavour};
// Edit: this was `devchain::DevchainApp`.
use logos_node::LogosApp;
use openraft_kv::OpenRaftKv;
use trellis::systems::devchain::DevchainApp;
// Edit: `projection` was a module of `tests`.
use projection_cluster::{
    ProjectionApp,
    steps::{self as projection, ProjectionPort},
};
use tests::{
    bitcoin::BitcoinPort,
    bitcoin_outsiders::BitcoinOutsiders,
    chain_outsiders::ChainOutsiders,
    devchain::DevchainPort,
    etcd_kv::{EtcdPort, http_client},
    etcd_outside::EtcdOutsiders,
    logos::{self, LogosPort},
    outsiders::RaftOutsiders,
    signals::Signals,
    sleeper::Sleeper,
    squatter::Squatted,
};
use trellis::{
    CfgsyncCommands, Harness, LocalConfig, LocalDeployer, Program, SuiteApp, UpClusters,
};
use trellis_static::StaticProvider;
use trellis_steps::StepResult;

use crate::{application::Own, etcd::Etcd, path_of, port::OpenRaftPort};

pub fn main() -> ExitCode {
    let program = path_of("openraft-kv-node");
    let app = OpenRaftKv::new(program);
    let devchain = path_of("devchain-node");
    // Edit: this was `BitcoinApp::new(name, Flavour::litecoin())`.
    let litecoin = BitcoinApp::litecoin(tests::steps::foreign::secret());
    let (logos, rehearsal) = match logos_apps(devchain) {
        Ok(apps) => apps,
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::from(2);
        }
    };
    let (nats, nats_program) = projection::server(
        env::var_os(projection::SERVER_VARIABLE).as_deref(),
        env::var_os("PATH").as_deref(),
    );
    // Edit: without the tenants.
    let projection = ProjectionApp::new(path_of("projection-node"), nats);
    let own = Own {
        name: "own".parse().unwrap(),
        program: program.into(),
        token: None,
    };
    let signals = Signals::default();
    let squatted = Squatted::new(app.clone());
    let etcd = Etcd {
        name: "etcd".parse().expect("the name is a valid one"),
        http: http_client(),
    };
    Harness::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../features"))
        .app(SuiteApp::new(app.clone()).with_kv(OpenRaftPort::new(app.clone())))
        .app(SuiteApp::new(squatted).with_kv(OpenRaftPort::new(app)))
        .app(
            SuiteApp::new(etcd.clone())
                .with_kv(EtcdPort::new(etcd.http))
                .with_outsiders(EtcdOutsiders)
                .needs(Program::named("etcd", "apt-get install etcd-server")),
        )
        .app(
            SuiteApp::new(DevchainApp::new(devchain))
                .with_chain(DevchainPort::new(devchain))
                .with_outsiders(ChainOutsiders::new(devchain)),
        )
        .app(
            SuiteApp::new(litecoin.clone())
                .with_chain(BitcoinPort::new(litecoin))
                .with_outsiders(BitcoinOutsiders::new(Flavour::litecoin()))
                .needs(Program::named("litecoind", "apt-get install litecoind")),
        )
        .app(
            SuiteApp::new(logos.clone())
                .needs(logos::program(&logos))
                .with_chain(LogosPort::new(logos)),
        )
        // Features use it to show that a Logos node is run by a program and templates alone.
        .app(
            SuiteApp::new(rehearsal.clone())
                .with_chain(LogosPort::new(rehearsal))
                .with_outsiders(ChainOutsiders::new(devchain)),
        )
        .app(
            SuiteApp::new(projection.clone())
                .with_projection(ProjectionPort::new(projection))
                // Edit: without `with_disks`.
                .needs(nats_program),
        )
        // Features use it to show what becomes of scenarios whose application lacks something.
        .app(
            SuiteApp::new(Sleeper::called("unavailable")).needs(Program::named(
                "trellis-no-such-program",
                "apt-get install trellis-no-such-package",
            )),
        )
        .app(SuiteApp::new(own).with_kv(OpenRaftPort::new(OpenRaftKv::new(program))))
        .deployer("local", |options| {
            // Edit: `Arc::new`.
            Arc::new(LocalDeployer::new(LocalConfig {
                ports: options.ports.clone(),
                ..LocalConfig::default()
            }))
        })
        .attach_provider(|_| StaticProvider::new(|name| env::var(name).ok()))
        .attach_provider(|options| UpClusters::new(options.state()))
        // Features use these to show what becomes of nodes that are not ours.
        .outsiders(RaftOutsiders::new(program, signals.clone()))
        .attach_provider(move |_| signals.clone())
        .trellis_command(path_of("trellis-command"))
        .cfgsync_commands(CfgsyncCommands {
            server: path_of("cfgsync-server-command").into(),
            client: path_of("cfgsync-client-command").into(),
        })
        .target_dir("out")
        .main()
}

/// Real Logos nodes as this machine has them, and devchain in their place.
fn logos_apps(devchain: &str) -> StepResult<(LogosApp, LogosApp)> {
    let file = env::var_os(logos::VARIABLE).filter(|file| !file.is_empty());
    // Edit: without the name.
    let real = logos::logos(file.as_deref().map(Path::new))?;
    // Edit: `LogosSettings` is gone, so the rehearsal is an application file.
    let rehearsal = trellis::systems::devchain::application("logos-rehearsal", devchain);
    Ok((real, rehearsal))
}
