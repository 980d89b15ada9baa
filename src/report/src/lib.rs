//! The run folder, the event log, and the reports, histories and failure reports that are made from it.
//!
//! `trellis-harness` decides when a scenario fails and what is collected from its cluster.

mod bug_report;
mod cucumber_json;
mod event;
mod event_log;
mod fact;
mod failure;
mod finding;
mod folder;
mod history;
mod junit;
mod log_excerpt;
mod messages;
mod page;
mod reports;
mod rerun;
mod results;
mod table;
mod version;
mod wall_time;

pub use bug_report::{BugReport, has_unmaskable_secret, looks_private};
pub use event::{
    Attempt, ClusterEvent, EVENTS_VERSION, Event, Exchange, FinishedStep, Hook, LinkRecord,
    OperationRecord, Reason, RecordedEvent, SelectedFeature, SelectedScenario, Status,
    StepDefinition, StepMatch,
};
pub use event_log::{EventLog, EventLogError, EventReadError, EventReader};
pub use fact::{ChainFact, Fact, LeaderFact, NodeFact, ReorgFact, SyncFact};
pub use failure::{FailedStep, FailureReport, LogLine};
pub use finding::{FaultFact, Finding};
pub use folder::{
    RunFolder, RunFolderError,
    gitignore::hide_from_git,
    masking::{has_secret_below, mask_below},
};
pub use history::{AttemptHistory, History, Span};
pub use junit::{CaseResult, plain_junit};
pub use log_excerpt::LogExcerpt;
pub use messages::write_messages;
pub use page::{PageError, write_page};
pub use reports::{ReportError, Reports};
pub use rerun::EarlierRuns;
pub use results::Totals;
pub use table::{fit_tables, inventory_table, nodes_table};
pub use wall_time::WallTime;
