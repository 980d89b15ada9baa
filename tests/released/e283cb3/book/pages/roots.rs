//! The composition roots of the book: all ways to register an application.

use std::{env, ffi::OsString, fs, path::Path, process::ExitCode};

use bitcoin_node::BitcoinApp;
use logos_node::LogosApp;
use openraft_kv::OpenRaftKv;
use test_support::{
    bitcoin::BitcoinPort,
    etcd_kv::EtcdPort,
    logos::{self, LogosPort},
    openraft::OpenRaftPort,
    steps::foreign,
};
use trellis::{
    AppFile, FileApp, Harness, Program, SuiteApp, command::Trellis, scenario::ScenarioApp,
};

use crate::{application::Own, port, sample};

fn harness(target: &Path) -> Harness {
    // Nodes of these applications are never started.
    let program = env::current_exe().unwrap();
    let app = OpenRaftKv::new(&program);
    let own = Own {
        name: "own".parse().unwrap(),
        program: program.clone(),
    };
    let fallback = app.clone().called("fallback".parse().unwrap());
    let fallback = ScenarioApp::from(fallback.clone()).with_kv(OpenRaftPort::new(fallback));
    let described = sample("../project/apps");
    let etcd = match FileApp::load(&described.join("etcd.toml")) {
        Ok(etcd) => etcd,
        Err(error) => panic!("{}", error.render(false)),
    };
    let litecoin = BitcoinApp::litecoin(foreign::secret());
    let devchain: LogosApp = logos::devchain("devchain", &program);
    let logos: LogosApp = logos::logos(Some(&sample("logos.toml"))).unwrap();
    trellis::harness(sample("features"))
        .app(SuiteApp::new(app.clone()).with_kv(OpenRaftPort::new(app.clone())))
        .app(SuiteApp::new(own).with_kv(port::OpenRaftPort::new(app.clone())))
        .app(SuiteApp::described(etcd).with_kv(EtcdPort::new(node_http::client())))
        .app(SuiteApp::new(devchain.clone()).with_chain(LogosPort::devchain(devchain)))
        .app(
            SuiteApp::new(litecoin.clone())
                .with_chain(BitcoinPort::new(litecoin))
                .needs(Program::named("litecoind", "apt-get install litecoind")),
        )
        .app(
            SuiteApp::new(logos.clone())
                .needs(logos::program(&logos))
                .with_chain(LogosPort::new(logos)),
        )
        // The file of the same name wins over the second one.
        .fallback_apps([
            fallback.into(),
            SuiteApp::new(OpenRaftKv::new("false").called("from-folder".parse().unwrap())),
        ])
        .app_files(sample("apps"))
        .target_dir(target)
}

fn suite_main() -> ExitCode {
    harness(&Path::new(env!("CARGO_TARGET_TMPDIR")).join("../trellis")).main()
}

fn command_main(kv: OpenRaftKv, file: FileApp, chain: AppFile) -> ExitCode {
    let chain = LogosApp::new(chain);
    Trellis::new()
        .app(ScenarioApp::from(kv.clone()).with_kv(OpenRaftPort::new(kv)))
        .app(ScenarioApp::from(chain.clone()).with_chain(LogosPort::new(chain)))
        .app(BitcoinApp::new(file.clone(), foreign::secret()))
        .app(file)
        .main()
}

fn run(feature: &str, options: &[&str]) -> ExitCode {
    let folder = tempfile::tempdir().unwrap();
    let settings = folder.path().join("trellis.toml");
    fs::write(&settings, "[run]\nstate = \"state\"\n").unwrap();
    let mut arguments: Vec<OsString> = vec![
        "book".into(),
        sample(feature).into(),
        "--on=local".into(),
        "--config".into(),
        settings.into(),
    ];
    arguments.extend(options.iter().map(OsString::from));
    harness(&folder.path().join("out")).run_with(arguments)
}

#[test]
fn registered_applications_support_the_steps_of_their_ports() {
    let code = run(
        "features/registered.feature",
        &["--dry-run", "--missing=skip"],
    );
    assert_eq!(code, ExitCode::SUCCESS);
    assert_eq!(logos::VARIABLE, "TRELLIS_LOGOS_NODE");
}

#[test]
fn a_step_of_this_crate_runs() {
    assert_eq!(
        run("features/step.feature", &["--missing=fail"]),
        ExitCode::SUCCESS
    );
}
