//! Variables of 9009a13 that have another name now.

use std::env;

use clap::Arg;

const ON: &str = "TRELLIS_ON";
const DEPLOYER: &str = "TRELLIS_DEPLOYER";

/// Makes the option of `TRELLIS_ON` read `TRELLIS_DEPLOYER`, if only that has a value.
pub(crate) fn with_earlier_variable(argument: Arg) -> Arg {
    let is_set = |name| env::var_os(name).is_some_and(|value| !value.is_empty());
    if argument.get_env().is_some_and(|name| name == ON) && !is_set(ON) && is_set(DEPLOYER) {
        argument.env(DEPLOYER)
    } else {
        argument
    }
}
