//! Health checks of a copy. The first one runs after a whole interval, by default 30 seconds, so long intervals are shortened.

use bollard::models::HealthConfig;
use serde_json::{Value, json};

const SECOND_NS: i64 = 1_000_000_000;

/// The defaults of the engine.
const INTERVAL_NS: i64 = 30 * SECOND_NS;
const RETRIES: i64 = 3;

/// Longer intervals are shortened.
const INTERVAL_NS_MAX: i64 = 5 * SECOND_NS;

/// Makes `service` run its check each second, with more retries, so that it is unhealthy no sooner than before. Returns whether it changed.
///
/// `check` is that of its container, since it may come from the image.
pub(super) fn shorten(service: &mut Value, check: &HealthConfig) -> bool {
    let kind = check.test.iter().flatten().next();
    let interval = check.interval.filter(|it| *it > 0).unwrap_or(INTERVAL_NS);
    if kind.is_none_or(|kind| kind == "NONE") || interval <= INTERVAL_NS_MAX {
        return false;
    }
    let retries = check.retries.filter(|it| *it > 0).unwrap_or(RETRIES);
    let check = &mut service["healthcheck"];
    check["interval"] = json!("1s");
    check["retries"] = json!(retries.saturating_mul(interval / SECOND_NS));
    true
}
