//! Configuration of one runtime: interval, deadlines and history size.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

/// Interval, deadlines and history size of one runtime. All have defaults.
///
/// ```
/// use std::time::Duration;
/// use trellis_observation::ObservationConfig;
///
/// let config = ObservationConfig::default()
///     .with_name("raft")
///     .with_interval(Duration::from_millis(50));
/// assert_eq!(config.history_entries_max, 10_000);
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct ObservationConfig {
    /// The name of this observation in logs.
    pub name: String,
    /// Time from the start of one cycle to the start of the next. A longer cycle delays the next
    /// one; missed ticks are skipped. A failed cycle is retried at the same interval, so that a
    /// recovery shows at once. With `Duration::MAX`, only `refresh` starts a cycle.
    pub interval: Duration,
    /// Deadline for one call of `Observer::poll`. Listing the sources and `Observer::init` each
    /// have the same deadline.
    pub poll_timeout: Duration,
    /// Number of events that the history holds. Older events are dropped; readers get the number
    /// of events that they missed.
    pub history_entries_max: usize,
    /// Stops the runtime from outside. The runtime never cancels it.
    pub cancel: CancellationToken,
}

impl ObservationConfig {
    /// See [`name`](Self::name).
    pub fn with_name(mut self, name: impl Into<String>) -> Self {
        self.name = name.into();
        self
    }

    /// See [`interval`](Self::interval).
    pub fn with_interval(mut self, interval: Duration) -> Self {
        self.interval = interval;
        self
    }

    /// See [`poll_timeout`](Self::poll_timeout).
    pub fn with_poll_timeout(mut self, within: Duration) -> Self {
        self.poll_timeout = within;
        self
    }

    /// See [`history_entries_max`](Self::history_entries_max).
    pub fn with_history_entries_max(mut self, entries: usize) -> Self {
        self.history_entries_max = entries;
        self
    }

    /// See [`cancel`](Self::cancel).
    pub fn with_cancel(mut self, cancel: CancellationToken) -> Self {
        self.cancel = cancel;
        self
    }
}

impl Default for ObservationConfig {
    fn default() -> Self {
        Self {
            name: "observation".to_owned(),
            interval: Duration::from_millis(100),
            poll_timeout: Duration::from_secs(5),
            history_entries_max: 10_000,
            cancel: CancellationToken::new(),
        }
    }
}
