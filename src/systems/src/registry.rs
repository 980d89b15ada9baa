//! The registry of the shipped applications and bindings.

use trellis_apps::{AppFile, ChainProgram, FileApp};
use trellis_bootstrap::Application as _;
use trellis_sessions::{AppRegistry, AppSource::Shipped, ScenarioApp, StepError, StepResult};

use crate::{bitcoin, devchain, logos, openraft, starter, stub};

/// The applications `devchain`, `litecoin`, `logos`, `openraft-kv`, `ethereum`, `cometbft`, `substrate` and `stub`, and the bindings `bitcoin`, `devchain` and `logos`.
pub fn applications() -> AppRegistry {
    type Bind = fn(ScenarioApp, &FileApp) -> StepResult<ScenarioApp>;
    let bindings: [(_, Bind); 3] = [
        ("bitcoin", |app, file| match ChainProgram::of(file) {
            Some(_) => Err(StepError::mistake(
                "this binding takes no [chain_driver]; describe the chain with a [chain] table instead",
            )),
            None => bitcoin::bind(app, file),
        }),
        ("devchain", |app, file| Ok(devchain::bind(app, file))),
        ("logos", |app, file| Ok(logos::bind(app, file))),
    ];
    let mut apps = AppRegistry::default();
    for (name, bind) in bindings {
        apps.add_binding(name, move |app, file| {
            check_ports(file).and_then(|()| bind(app, file))
        });
    }
    apps.add_binding("stub", |_, file| Ok(stub::bind(file)));
    add_file(&mut apps, "devchain", devchain::FILE);
    add_file(&mut apps, "litecoin", bitcoin::LITECOIN);
    apps.add_with(Shipped, "logos", logos::from_environment);
    apps.add_with(Shipped, logos::REHEARSAL, || Ok(logos::shipped_rehearsal()));
    apps.let_rehearse(logos::REHEARSAL, "logos");
    apps.add_with(Shipped, "openraft-kv", || Ok(openraft::shipped()));
    add_file(&mut apps, "ethereum", starter::ETHEREUM);
    add_file(&mut apps, "cometbft", starter::COMETBFT);
    add_file(&mut apps, "substrate", starter::SUBSTRATE);
    apps.add_with(Shipped, "stub", || {
        Ok(FileApp::load("stub".as_ref())?.into())
    });
    apps
}

fn add_file(apps: &mut AppRegistry, name: &'static str, text: &'static str) {
    apps.add_with(Shipped, name, move || {
        Ok(FileApp::new(AppFile::parse(name.as_ref(), text)?.into_shipped()).into())
    });
}

fn check_ports(file: &FileApp) -> StepResult {
    let has = |name| {
        file.ports()
            .iter()
            .any(|port| port.endpoint.as_str() == name)
    };
    if has("http") && has("p2p") {
        return Ok(());
    }
    Err(StepError::mistake(
        "this binding needs the ports `http`, for clients, and `p2p`, for peers",
    ))
}
