//! Workers: calls of `trellis test` that record a run, and then check its crash states until one fails.

use std::{
    collections::HashMap,
    os::{fd::OwnedFd, unix::net},
    time::Instant,
};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
};
use tokio_util::sync::CancellationToken;
use trellis_harness::{Answer, Offer, Order, Script};
use trellis_sessions::Trial;

use super::{Ended, Running, Temporary, Trials};
use crate::{
    SearchError,
    points::Crash,
    verdict::{Record, Verdict},
};

/// What a worker does in place of a trial. Each has the number of its worker.
pub(crate) enum Job {
    /// Starts the worker with this feature, in place of a profile.
    Record(usize, String, Script),
    /// With the further crashes that leave the same files.
    Check(usize, Order, Vec<Crash>),
}

pub(crate) enum JobEnd {
    /// The worker waits for its next job.
    Passed(Offer),
    /// The same, but a trial must decide on that state.
    Undecided,
    /// The worker has ended.
    Ended,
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

impl Trials {
    /// Unless the worker has ended, the run that this returns has nothing but its verdict.
    pub(crate) async fn run_job(
        &self,
        job: &Job,
        seed: u64,
        stop: &CancellationToken,
    ) -> Result<(JobEnd, Ended), SearchError> {
        let began = Instant::now();
        let (number, mut worker, order) = match job {
            Job::Record(number, feature, script) => {
                self.await_dismissed().await;
                (*number, self.start_worker(feature, script, seed)?, None)
            }
            Job::Check(number, order, _) => {
                let worker = self.workers.borrow_mut().idle.remove(number);
                let worker = worker.expect("only an idle worker gets a job");
                (*number, worker, Some(order))
            }
        };
        let answer = stop.run_until_cancelled(worker.exchange(order)).await;
        let (end, mut ended) = if let Some(answer) = answer.flatten() {
            let ended = worker.passed();
            self.workers.borrow_mut().idle.insert(number, worker);
            match answer {
                Answer::Passed(offer) => (JobEnd::Passed(offer), ended),
                Answer::Refused => (JobEnd::Undecided, ended),
                Answer::Spoilt => {
                    self.dismiss(number);
                    (JobEnd::Ended, ended)
                }
            }
        } else {
            drop(worker.socket);
            (JobEnd::Ended, self.finish(worker.running, stop).await?)
        };
        ended.took = began.elapsed();
        ended.is_of_state = order.is_some();
        Ok((end, ended))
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

    fn passed(&self) -> Ended {
        let mut record = Record::default();
        record.verdict = Verdict::Passed;
        Ended {
            seed: self.running.seed,
            record,
            took: self.running.began.elapsed(),
            was_hasty: false,
            is_of_state: false,
            folder: self.running.folder.clone(),
            removal: Temporary(None),
        }
    }
}
