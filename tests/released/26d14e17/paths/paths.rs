//! Imports the public paths of the libraries of 0.1.2 that 0.1.1 lacked, hidden ones included.
//!
//! It compiles only if no path was removed. A module `__private` carries no promise, and is left out.

#![allow(deprecated, unused_imports, reason = "only the paths matter")]

mod members;

use deployer_contract::is_selected as _;

use test_support::machine::is_selected as _;
use test_support::signallable as _;

use trellis::bootstrap::backend::node_log::{explain as _, report as _, shown as _};
use trellis::bootstrap::domain::VerdictKind as _;
use trellis::bootstrap::{
    CallCount as _, ClusterHooks as _, CrashPoint as _, FileCall as _, Loss as _, PointAction as _,
    Supervisor as _, Syncs as _,
};
use trellis::chain::Freshness as _;
use trellis::chain::sync::Conclusion as _;
use trellis::domain::VerdictKind as _;
use trellis::kv::consistency::{Interval as _, Losses as _, Undelivered as _};
use trellis::runtime::{AimedFault as _, Crash as _, FileCalls as _, Listing as _};
use trellis::scenario::chain::Pace as _;
use trellis::scenario::kv::consistency::{Interval as _, Losses as _, Undelivered as _};
use trellis::scenario::{
    AimedFault as _, Crash as _, CrashPoint as _, FileCall as _, NothingDoubled as _, Upcoming as _,
};
use trellis::settings::Dialect as _;
use trellis::steps::kv::consistency::{Interval as _, Losses as _, Undelivered as _};

use trellis_bootstrap::backend::node_log::{explain as _, report as _, shown as _};
use trellis_bootstrap::domain::VerdictKind as _;
use trellis_bootstrap::{
    CallCount as _, ClusterHooks as _, CrashPoint as _, FileCall as _, Loss as _, PointAction as _,
    Supervisor as _, Syncs as _,
};

use trellis_chain::Freshness as _;
use trellis_chain::sync::Conclusion as _;

use trellis_clock::{
    Deadline as _, Elapsed as _, Epoch as _, Instant as _, Stalled as _, check_polling as _,
    sleep as _, sleep_until as _, start_heartbeat as _, timeout as _, timeout_at as _,
};

use trellis_consistency::{Interval as _, Losses as _, Undelivered as _};

use trellis_domain::VerdictKind as _;

use trellis_os::own_process::{
    end_with_parent as _, ignores_hangups as _, limit_memory as _, program as _,
};
use trellis_os::sockets::{Key as _, has_udp_port as _, listening as _, of as _};
use trellis_os::{
    SocketPath as _, Tether as _, WHY_PORTABLE as _, is_portable as _, kernel as _,
    own_process as _, sockets as _,
};

use trellis_report::{FaultFact as _, Finding as _};

use trellis_runtime::{AimedFault as _, Crash as _, FileCalls as _, Listing as _};

use trellis_scenario::chain::Pace as _;
use trellis_scenario::kv::consistency::{Interval as _, Losses as _, Undelivered as _};
use trellis_scenario::{
    AimedFault as _, Crash as _, CrashPoint as _, FileCall as _, NothingDoubled as _, Upcoming as _,
};

use trellis_sessions::chain::Pace as _;
use trellis_sessions::kv::consistency::{Interval as _, Losses as _, Undelivered as _};

use trellis_settings::Dialect as _;

use trellis_steps::kv::consistency::{Interval as _, Losses as _, Undelivered as _};

use trellis_supervisor::{
    CallCount as _, CrashPoint as _, FileCall as _, Loss as _, PointAction as _,
};
