//! Tests for local processes. Tests for this backend only are in `trellis-local`.

use std::sync::Arc;

use deployer_contract::{Backend, contract_tests};
use trellis_local::{LocalConfig, LocalDeployer};

fn local() -> Backend {
    Backend {
        deployer: Arc::new(LocalDeployer::new(LocalConfig::default())),
        program: env!("CARGO_BIN_EXE_contract-program").into(),
    }
}

contract_tests!(local);
contract_tests!(local: a_named_log_file_is_a_part_of_the_log,);
