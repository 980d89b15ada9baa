//! `--pause-on-failure`: keeps the cluster of a failed attempt until the user presses Enter.

use std::{
    collections::HashMap,
    io::{self, BufRead as _},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{DynError, in_one_line};
use trellis_domain::ClusterName;
use trellis_report::FailureReport;
use trellis_runtime::Cluster;

use super::{Harness, attempt::AttemptKey, options::HarnessOptions, screen::Screen};
use crate::world::Suite;

/// Removes a released cluster from the list of `trellis status`.
pub(super) type Withdrawal = BoxFuture<'static, ()>;

/// Lists a cluster in a state folder with the place of its scenario, and returns its name there. `trellis down` cancels the token.
pub(super) type Share =
    fn(&Cluster, &Path, String, CancellationToken) -> Result<(ClusterName, Withdrawal), DynError>;

impl Harness {
    /// Sets the function that lets commands such as `trellis logs` reach a paused cluster.
    #[doc(hidden)]
    pub fn share_paused(mut self, share: Share) -> Self {
        self.share_paused = Some(share);
        self
    }
}

/// The pauses of a run.
pub(super) struct Pauser {
    share: Option<Share>,
    state: PathBuf,
    screen: Screen,
    /// Changes at each line of the terminal, and closes with it.
    lines: watch::Receiver<()>,
    /// The length of each pause, once it has ended.
    pauses: Mutex<HashMap<AttemptKey, Option<Duration>>>,
}

impl Pauser {
    /// `None` if the run does not pause.
    pub(super) fn of(
        options: &HarnessOptions,
        share: Option<Share>,
        screen: &Screen,
    ) -> Option<Self> {
        if !options.pauses() {
            if options.pause_on_failure {
                screen.error_line("warning: --pause-on-failure has no effect without a terminal, in the background, or if CI is set; --keep-data keeps the data of a failure");
            }
            return None;
        }
        let (sender, lines) = watch::channel(());
        // It reads from the start, so that an earlier Enter ends no pause. A read cannot be cancelled, so the thread ends with the process.
        thread::spawn(move || {
            for _ in io::stdin().lock().split(b'\n').map_while(Result::ok) {
                sender.send_replace(());
            }
        });
        Some(Self {
            share,
            state: options.run.state_folder(),
            screen: screen.clone(),
            lines,
            pauses: Mutex::default(),
        })
    }

    /// Prints `report`, and waits for Enter, `trellis down` or the end of the run.
    pub(super) async fn pause(
        &self,
        suite: &Suite,
        key: &AttemptKey,
        cluster: &Cluster,
        report: &FailureReport,
    ) -> Option<Withdrawal> {
        let began = Instant::now();
        self.pauses.lock().insert(key.clone(), None);
        let mut lines = self.lines.clone();
        lines.mark_unchanged();
        let end = suite.cancel.child_token();
        let shared = self
            .share
            .map(|share| share(cluster, &self.state, key.scenario.to_string(), end.clone()));
        let advice = match &shared {
            Some(Ok((name, _))) => format!(
                " as the cluster {:?}. In another terminal, try:\n  trellis status\n  trellis logs NODE --cluster {name}",
                name.as_str()
            ),
            Some(Err(error)) => format!(
                ", but `trellis status` cannot show them: {}",
                in_one_line(&**error)
            ),
            None => ".".to_owned(),
        };
        self.screen.line(format_args!(
            "\n{report}\n\nPaused. The nodes are kept{advice}"
        ));
        if let Some(access) = cluster.app().provisioning().and_then(|it| it.access()) {
            self.screen.line(access);
        }
        self.screen
            .error_line("Press Enter to remove the nodes and go on, or Ctrl-C to end the run.");
        cluster.journal().note("paused after the failure");
        end.run_until_cancelled(lines.changed()).await;
        end.cancel();
        self.pauses
            .lock()
            .insert(key.clone(), Some(began.elapsed()));
        shared?.ok().map(|(_, withdrawal)| withdrawal)
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.pauses.lock().values().any(Option::is_none)
    }

    /// How long an attempt was paused, if it was.
    pub(super) fn length(&self, key: &AttemptKey) -> Option<Duration> {
        *self.pauses.lock().get(key)?
    }
}
