//! Tests that cross crates, with real nodes: through the libraries and through the command.
//!
//! All modules share one process, so each `TestFolder` needs a name that no other test uses.

mod attach;
mod bootstrap;
#[cfg(feature = "command")]
mod cfgsync;
#[cfg(feature = "docker")]
mod compose_copies;
#[cfg(any(feature = "docker", feature = "kubernetes"))]
mod container_logs;
#[cfg(feature = "docker")]
mod containers;
#[cfg(feature = "kubernetes")]
mod kubernetes;
mod litecoin;
#[cfg(feature = "command")]
mod logos_answers;
#[cfg(feature = "command")]
mod manual;
mod rough_peers;
mod runtime;
#[cfg(feature = "command")]
mod scenario;
mod secrets;
#[cfg(feature = "docker")]
mod shop_image;
#[cfg(feature = "command")]
mod sync_check;
#[cfg(feature = "publish")]
mod telemetry;
