//! Workers: calls of `trellis test` that record a run, and then check its crash states until one fails.

use std::{
    collections::HashMap,
    os::{fd::OwnedFd, unix::net},
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
};
use tokio_util::sync::CancellationToken;
use trellis_harness::{Answer, Offer, Order, Script};
use trellis_sessions::Trial;

use super::{Run, Running, Trials};
use crate::{SearchError, points::Crash};

/// What a worker does in place of a trial. Each has the number of its worker.
pub(crate) enum Job {
    /// Starts the worker with this feature, in place of a profile.
    Record(usize, String, Script),
    /// With the further crashes that leave the same files.
    Check(usize, Order, Vec<Crash>),
}

/// How a worker has ended its job.
pub(crate) enum Reply {
    /// It waits for its next job.
    Passed(Passed),
    /// The same, but it cannot restore that state.
    Refused,
    /// It was dismissed, because any state would fail by now.
    Spoilt,
    /// Its scenario has ended.
    Ended(Box<Run>),
}

/// A job that has passed.
pub(crate) struct Passed {
    pub(crate) offer: Offer,
    /// That of the worker.
    pub(crate) seed: u64,
    pub(crate) took: Duration,
}

#[derive(Default)]
pub(super) struct Workers {
    idle: HashMap<usize, Worker>,
    /// Those that are releasing their nodes.
    dismissed: Vec<Running>,
}

struct Worker {
    running: Running,
    socket: BufReader<UnixStream>,
}

impl Job {
    pub(crate) fn worker(&self) -> usize {
        let (Self::Record(number, ..) | Self::Check(number, ..)) = self;
        *number
    }
}

impl Trials {
    pub(crate) async fn run_job(
        &self,
        job: &Job,
        seed: u64,
        stop: &CancellationToken,
    ) -> Result<Reply, SearchError> {
        let began = Instant::now();
        let (mut worker, order) = match job {
            Job::Record(_, feature, script) => {
                self.await_dismissed().await;
                (self.start_worker(feature, script, seed)?, None)
            }
            Job::Check(number, order, _) => {
                let worker = self.workers.borrow_mut().idle.remove(number);
                let worker = worker.expect("only an idle worker gets a job");
                (worker, Some(order))
            }
        };
        let answer = stop.run_until_cancelled(worker.exchange(order)).await;
        let Some(answer) = answer.flatten() else {
            drop(worker.socket);
            let mut run = self.finish(worker.running, stop).await?;
            run.took = began.elapsed();
            return Ok(Reply::Ended(Box::new(run)));
        };
        let seed = worker.running.seed;
        self.workers.borrow_mut().idle.insert(job.worker(), worker);
        Ok(match answer {
            Answer::Passed(offer) => Reply::Passed(Passed {
                offer,
                seed,
                took: began.elapsed(),
            }),
            Answer::Refused => Reply::Refused,
            Answer::Spoilt => {
                self.dismiss(job.worker());
                Reply::Spoilt
            }
        })
    }

    /// Lets an idle worker end.
    pub(crate) fn dismiss(&self, number: usize) {
        let mut workers = self.workers.borrow_mut();
        let worker = workers.idle.remove(&number);
        workers.dismissed.extend(worker.map(|it| it.running));
    }

    /// Call when no job is running. Returns when all workers have released their nodes.
    pub(crate) async fn end_workers(&self) {
        let idle: Vec<usize> = self.workers.borrow().idle.keys().copied().collect();
        for number in idle {
            self.dismiss(number);
        }
        self.await_dismissed().await;
    }

    async fn await_dismissed(&self) {
        let dismissed = std::mem::take(&mut self.workers.borrow_mut().dismissed);
        for mut running in dismissed {
            // All of its results are in the table.
            drop(self.wait(&mut running.child, &self.interrupt).await);
        }
    }

    fn start_worker(
        &self,
        feature: &str,
        script: &Script,
        seed: u64,
    ) -> Result<Worker, SearchError> {
        let (ours, theirs) = net::UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        let socket = BufReader::new(UnixStream::from_std(ours)?);
        let script = serde_json::to_string(script)?;
        let running = self.start_feature(feature, seed, Trial::Searching, |command| {
            command
                .env(Script::VARIABLE, script)
                .stdin(OwnedFd::from(theirs));
        })?;
        Ok(Worker { running, socket })
    }
}

impl Worker {
    /// `None` if it has ended.
    async fn exchange(&mut self, order: Option<&Order>) -> Option<Answer> {
        if let Some(order) = order {
            let line = serde_json::to_string(order).ok()? + "\n";
            self.socket.write_all(line.as_bytes()).await.ok()?;
        }
        let mut line = String::new();
        self.socket.read_line(&mut line).await.ok()?;
        serde_json::from_str(&line).ok()
    }
}
