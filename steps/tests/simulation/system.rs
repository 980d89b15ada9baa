//! A simulated system: what it is asked and told, and how it responds.

use std::{fs::File, io::Write as _, path::PathBuf, time::Duration};

use trellis_network::NetworkState;

/// All nodes of a cluster. A closure that responds is one.
pub(crate) trait System: Send + 'static {
    /// Handles a request that has reached a running node.
    fn respond(&mut self, request: &Request) -> Response;

    /// Notes that Trellis has sent a request, and returns the time until it arrives.
    fn on_sent(&mut self, _: &Request) -> Duration {
        // Clients never rest, so paused time would stand still without it.
        Duration::from_millis(10)
    }

    /// Notes that Trellis has not given up before a response came.
    fn on_received(&mut self, _: &Request, _: &Response) {}

    fn on_process(&mut self, _node: usize, _: Process) {}

    fn on_network(&mut self, _: &NetworkState) {}

    /// Notes the beginning of a step, by its text.
    fn on_step(&mut self, _step: &str) {}

    /// Notes that Trellis is about to stall.
    fn on_stall(&mut self, _length: Duration) {}
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Process {
    Down,
    Paused,
    Running,
}

#[derive(Debug, Clone)]
pub(crate) struct Request {
    /// 0 for NODE_1.
    pub(crate) node: usize,
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) headers: reqwest::header::HeaderMap,
    pub(crate) body: String,
    pub(crate) log_file: PathBuf,
}

#[derive(Debug, Clone)]
pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: String,
    pub(crate) delay: Duration,
}

impl<F: FnMut(&Request) -> Response + Send + 'static> System for F {
    fn respond(&mut self, request: &Request) -> Response {
        self(request)
    }
}

impl Request {
    /// Adds a line to the log of its node.
    pub(crate) fn log(&self, line: &str) {
        let mut log = File::options().append(true).open(&self.log_file).unwrap();
        log.write_all(format!("{line}\n").as_bytes()).unwrap();
    }
}

impl Response {
    pub(crate) fn new(status: u16, body: impl ToString) -> Self {
        Self {
            status,
            headers: Vec::new(),
            body: body.to_string(),
            delay: Duration::ZERO,
        }
    }

    pub(crate) fn ok(body: impl ToString) -> Self {
        Self::new(200, body)
    }

    /// That of a node that hangs.
    pub(crate) fn never() -> Self {
        Self::ok("").after(Duration::from_hours(24))
    }

    pub(crate) fn after(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    pub(crate) fn with_header(mut self, name: &'static str, value: impl ToString) -> Self {
        self.headers.push((name, value.to_string()));
        self
    }
}
