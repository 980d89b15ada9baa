//! Guards: tasks that run the invariant monitor on the samples of a cluster.

use std::{fmt, sync::Arc, time::Duration};

use tokio::sync::{mpsc, oneshot, watch};
use trellis_clock::{Deadline, Instant, Stalled, check_holding, check_polling, timeout};
use trellis_domain::{Evidence, VerdictKind};

use crate::{
    awaited::Awaited,
    claim::Claim,
    host::Task,
    invariant::Invariant,
    sampler::{Feed, Sampler},
    timeline::{Timelines, UNMENTIONED_GAP_MAX},
    watcher::{SILENCE_MAX, Unmet},
};

/// The number of checkpoints that can wait for the monitor; further callers wait for room.
const CHECKPOINTS_MAX: usize = 64;

/// A claim that must stay true. Clones share it; it is checked until the last one is dropped.
#[derive(Clone)]
pub struct Guard(Arc<Monitor>);

struct Monitor {
    text: String,
    begun: Instant,
    silence_max: Duration,
    failure: watch::Receiver<Option<Unmet>>,
    checkpoints: mpsc::Sender<(Awaited, Reply)>,
    _task: Task,
}

/// Gets the evidence at a checkpoint, or why there is none.
type Reply = oneshot::Sender<Result<Evidence, Unmet>>;

impl Guard {
    pub(super) fn start(sampler: &Sampler, mut claim: Claim, silence_max: Duration) -> Self {
        let text = claim.to_string();
        let begun = Instant::now();
        let feed = sampler.subscribe(&mut claim);
        let (failed, failure) = watch::channel(None);
        let (checkpoints, requests) = mpsc::channel(CHECKPOINTS_MAX);
        let task = Task::spawn(&**sampler.host(), format!("checking {text}"), async move {
            let timelines = Timelines::new(&mut claim, begun);
            let invariant = Invariant::new(timelines, silence_max, begun);
            failed.send_replace(Some(monitor(invariant, feed, requests).await));
        });
        Self(Arc::new(Monitor {
            text,
            begun,
            silence_max,
            failure,
            checkpoints,
            _task: task,
        }))
    }

    /// Waits until the claim is false, or has been unknown for too long, and returns the values of the nodes. The end of the cluster is no breach.
    pub async fn breached(&mut self) -> Unmet {
        match self.verdict().await {
            Some(breach) => breach,
            None => std::future::pending().await,
        }
    }

    /// Waits for `duration`, and then for fresh answers.
    ///
    /// # Errors
    /// A breach, a gap, or, where `must_be_seen`, a claim that was never seen to be true.
    pub async fn hold(&mut self, duration: Duration, must_be_seen: bool) -> Result<(), Unmet> {
        match self.checkpoint_after(duration).await? {
            Err(unseen) if must_be_seen => Err(unseen),
            _ => Ok(()),
        }
    }

    /// Waits for `duration`, and then for fresh answers. Returns the evidence since the guard began.
    ///
    /// # Errors
    /// A breach, a gap, or a claim that was never seen to be true.
    pub async fn prove(&self, duration: Duration) -> Result<Evidence, Unmet> {
        self.checkpoint_after(duration).await?
    }

    /// Lets it see the nodes before an action changes them. Its owner reports a breach.
    pub async fn look_before_action(&self, awaited: &Awaited) {
        ask(&self.0.checkpoints, awaited.clone()).await;
    }

    /// The outer error is a failure of the invariant; the inner one is a lack of evidence so far.
    async fn checkpoint_after(&self, duration: Duration) -> Result<Result<Evidence, Unmet>, Unmet> {
        let deadline = Deadline::after(duration);
        if let Ok(failure) = timeout(duration, self.failure()).await {
            deadline
                .check()
                .map_err(|it| self.stalled(it, failure.seen.clone()))?;
            return Err(failure);
        }
        let Some(evidence) = ask(&self.0.checkpoints, Awaited::All).await else {
            return Err(self.failure().await);
        };
        // Only now, so that a breach after the stall is still found.
        let mut polled = check_polling(self.0.begun, self.0.silence_max);
        // A user who allows a longer silence accepts longer gaps.
        if !duration.is_zero() && self.0.silence_max <= SILENCE_MAX {
            polled = polled.and(check_holding(self.0.begun, duration));
        }
        polled.map_err(|it| self.stalled(it, "no breach".to_owned()))?;
        Ok(evidence.map(|evidence| match self.0.begun.stalled() {
            stalled if stalled > UNMENTIONED_GAP_MAX => evidence.leaving_out(
                "all nodes",
                format!("Trellis stalled for {:.1} s", stalled.as_secs_f64()),
            ),
            _ => evidence,
        }))
    }

    fn stalled(&self, stalled: Stalled, seen: String) -> Unmet {
        Unmet {
            kind: VerdictKind::Environment,
            problem: format!("{stalled}; expected"),
            claim: self.0.text.clone(),
            seen,
        }
    }

    /// `None` if the monitor has ended without a failure: with its cluster, or by a panic, which its host reports.
    async fn verdict(&self) -> Option<Unmet> {
        let mut failure = self.0.failure.clone();
        let failure = failure.wait_for(Option::is_some).await;
        failure.ok()?.clone()
    }

    async fn failure(&self) -> Unmet {
        self.verdict().await.unwrap_or_else(|| Unmet {
            kind: VerdictKind::Environment,
            problem: "the invariant monitor has ended; expected".to_owned(),
            claim: self.0.text.clone(),
            seen: "nothing".to_owned(),
        })
    }
}

/// The claim.
impl fmt::Display for Guard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.text)
    }
}

/// Waits for fresh answers. Returns the reply of the monitor, or `None` if it ends first.
async fn ask(
    checkpoints: &mpsc::Sender<(Awaited, Reply)>,
    awaited: Awaited,
) -> Option<Result<Evidence, Unmet>> {
    let (reply, answer) = oneshot::channel();
    checkpoints.send((awaited, reply)).await.ok()?;
    tokio::select! {
        biased;
        answer = answer => answer.ok(),
        // A request that is sent while the monitor ends can stay in the channel, and then nobody drops its reply.
        () = checkpoints.closed() => None,
    }
}

/// Runs until the invariant fails.
async fn monitor(
    mut invariant: Invariant<'_>,
    mut feed: Feed,
    mut requests: mpsc::Receiver<(Awaited, Reply)>,
) -> Unmet {
    let mut checkpoints: Vec<(Instant, Awaited, Reply)> = Vec::new();
    loop {
        let now = tokio::select! {
            now = feed.advance(&mut invariant.timelines) => now,
            Some((awaited, reply)) = requests.recv() => {
                checkpoints.push((Instant::now(), awaited, reply));
                feed.ask_again();
                continue;
            }
        };
        match invariant.advance(now) {
            Ok(true) => feed.ask_again(),
            Ok(false) => {}
            Err(problem) => return Unmet::of(problem, &invariant.timelines),
        }
        let reached = checkpoints.extract_if(.., |(time, awaited, reply)| {
            let may_leave_out = *awaited != Awaited::All && !feed.has_backlog();
            reply.is_closed()
                || invariant.is_covered_since(*time)
                || may_leave_out && invariant.lacks_only_others(awaited, *time)
        });
        for (_, _, reply) in reached {
            let unproven = |why| Unmet::of((VerdictKind::Inconclusive, why), &invariant.timelines);
            let _ = reply.send(invariant.evidence(now).map_err(unproven));
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_request_that_stays_in_the_channel_ends_with_the_monitor() {
        let (checkpoints, mut requests) = mpsc::channel(1);
        let mut asked = Box::pin(ask(&checkpoints, Awaited::All));
        assert!(asked.as_mut().now_or_never().is_none());

        requests.close();

        std::assert_matches!(asked.now_or_never(), Some(None));
    }
}
