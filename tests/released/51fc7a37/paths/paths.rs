//! Imports the public paths of the libraries of 0.1.3 that 0.1.2 lacked, hidden ones included.
//!
//! It compiles only if no path was removed. `trellis-search` and the modules `__private` carry no promise, and are left out.

#![allow(deprecated, unused_imports, reason = "only the paths matter")]

mod members;

use deployer_contract::contract::{
    a_fault_on_one_port_spares_the_others as _, a_named_log_file_is_a_part_of_the_log as _,
};

use quick_async_trait::async_trait as _;

use trellis::bootstrap::{ClusterLayout as _, FailedCheck as _};
use trellis::expands as _;
use trellis::kv::consistency::{InitialValue as _, import_edn as _};
use trellis::network::NamedPort as _;
use trellis::scenario::NoFailedRequest as _;
use trellis::scenario::chain::Reservation as _;
use trellis::scenario::kv::consistency::{InitialValue as _, import_edn as _};
use trellis::steps::expands as _;
use trellis::steps::kv::consistency::{InitialValue as _, import_edn as _};

use trellis_bootstrap::{ClusterLayout as _, FailedCheck as _};

use trellis_consistency::{InitialValue as _, import_edn as _};

use trellis_manual::ClusterPart as _;

use trellis_network::NamedPort as _;

use trellis_report::nodes_table as _;

use trellis_scenario::NoFailedRequest as _;
use trellis_scenario::chain::Reservation as _;
use trellis_scenario::kv::consistency::{InitialValue as _, import_edn as _};

use trellis_sessions::chain::Reservation as _;
use trellis_sessions::kv::consistency::{InitialValue as _, import_edn as _};

use trellis_steps::expands as _;
use trellis_steps::kv::consistency::{InitialValue as _, import_edn as _};
