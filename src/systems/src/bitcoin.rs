//! Bitcoin-family nodes on regtest: litecoind, Bitcoin Core and Knots.

mod application;
mod port;
pub mod rpc;
mod wallets;

use std::{fs::File, io::Read as _};

use trellis_apps::FileApp;
use trellis_domain::Secret;
use trellis_sessions::{ScenarioApp, StepError, StepResult};
use trellis_settings::process_variable;

pub use application::{BitcoinApp, BitcoinError, USER};
pub use port::BitcoinPort;

pub(crate) const LITECOIN: &str = include_str!("../apps/litecoin.toml");
/// The variable with the RPC password of managed nodes, for clients outside of the run.
const PASSWORD: &str = "TRELLIS_BITCOIN_PASSWORD";

pub(crate) fn bind(app: ScenarioApp, file: &FileApp) -> StepResult<ScenarioApp> {
    if let Some(name) = ["user", "password"]
        .iter()
        .find(|name| !file.file().uses_value(name))
    {
        return Err(StepError::mistake(format!(
            "this binding needs a template that passes values.{name} to the node"
        )));
    }
    let bitcoin = BitcoinApp::new(file.clone(), password()?.concealed());
    Ok(app
        .run_by(bitcoin.clone())
        .with_chain(BitcoinPort::new(bitcoin)))
}

fn password() -> StepResult<Secret> {
    if let Some(password) = process_variable(PASSWORD).filter(|it| !it.is_empty()) {
        return Ok(password.into());
    }
    let mut bytes = [0; 16];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(format!("{:032x}", u128::from_le_bytes(bytes)).into())
}
