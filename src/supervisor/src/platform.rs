//! The systems on which there is a supervisor.

use std::env::consts::ARCH;

use crate::SupervisorError;

/// Checks that nodes can run under a supervisor here. The first call traces a short process; later ones repeat its result.
pub fn check() -> Result<(), SupervisorError> {
    require()?;
    #[cfg(target_os = "linux")]
    crate::check::tracing()?;
    Ok(())
}

pub(crate) fn require() -> Result<(), SupervisorError> {
    let reason = if trellis_os::is_portable() {
        format!(
            "the supervisor needs Linux, and {}",
            trellis_os::WHY_PORTABLE
        )
    } else if ARCH != "x86_64" {
        format!("the supervisor does not support {ARCH}")
    } else {
        return Ok(());
    };
    let remedy = "run this scenario on Linux on x86-64".to_owned();
    Err(SupervisorError::Unavailable { reason, remedy })
}
