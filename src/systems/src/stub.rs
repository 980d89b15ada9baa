//! The stub: a stand-in for an outside service. It responds as it is told, and keeps what it has received.
//!
//! Steps use the paths below `/_stub`, which are not counted as requests.

mod control;
mod entries;
mod log;
mod pattern;
mod record;
mod rules;
mod search;
mod selector;

use std::{
    convert::Infallible,
    env,
    io::{self, Write as _, stderr, stdout},
    path::Path,
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::{Request, body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use tokio::{net::TcpListener, sync::watch};
use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::DynError;
use trellis_clock::sleep;
use trellis_requests::ConditionResult;
use trellis_sessions::ScenarioApp;

use self::{
    record::{Record, RequestId},
    rules::{Miss, Rule},
    search::Counts,
};
use crate::node_program;

/// The pause after a connection that cannot be accepted, as when delayed responses hold all file descriptors.
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

type Response = hyper::Response<Full<Bytes>>;

/// The state that all connections share.
#[derive(Clone)]
struct Stub {
    /// A count waits for its changes.
    record: Arc<watch::Sender<Record>>,
    counts: Arc<Counts>,
}

pub(crate) fn bind(file: &FileApp) -> ScenarioApp {
    let mut file = AppFile::clone(file.file());
    file.program = Some(node_program::program());
    FileApp::new(file).into()
}

/// Runs a stub with the arguments `ADDRESS FOLDER`.
pub(crate) fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let Err(error) = match &arguments[..] {
        [address, folder] => run(address, folder.as_ref()),
        _ => Err("expected the arguments ADDRESS FOLDER".into()),
    };
    let _ = writeln!(stderr(), "error: {error}");
    ExitCode::FAILURE
}

fn run(address: &str, folder: &Path) -> Result<Infallible, DynError> {
    let stub = Stub {
        record: Arc::new(watch::Sender::new(Record::open(folder)?)),
        counts: Arc::default(),
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let listener = TcpListener::bind(address).await?;
        loop {
            match listener.accept().await {
                Ok((socket, _)) => drop(tokio::spawn(stub.clone().serve(TokioIo::new(socket)))),
                Err(_) => sleep(ACCEPT_AGAIN_AFTER).await,
            }
        }
    })
}

impl Stub {
    async fn serve(self, socket: TokioIo<tokio::net::TcpStream>) {
        let service = service_fn(|request| {
            // At once, since a connection that breaks drops its response.
            let id = (!control::is_for(&request)).then(|| self.change(|it| it.begin(&request)));
            let stub = self.clone();
            let arriving = id.map(|id| Arriving { stub, id });
            async {
                Ok::<_, Infallible>(match arriving {
                    Some(arriving) => arriving.respond(request).await,
                    None => control::respond(&self, request).await,
                })
            }
        });
        // Otherwise a request is dropped if its client does not wait for the response.
        let served = http1::Builder::new()
            .half_close(true)
            .serve_connection(socket, service)
            .await;
        if let Some(error) = served.err().filter(hyper::Error::is_parse) {
            self.change(Record::add_garbled);
            let _ = writeln!(stdout(), "not a request of plain HTTP/1.1: {error}");
        }
    }

    /// Reads the file of the record, without waking the counts that wait for a change.
    fn read<T>(&self, read: impl FnOnce(&mut Record) -> T) -> T {
        let mut result = None;
        self.record.send_if_modified(|record| {
            result = Some(read(record));
            false
        });
        result.expect("it was just set")
    }

    /// A stub that cannot keep its record would miscount, so it ends.
    fn change<T>(&self, change: impl FnOnce(&mut Record) -> io::Result<T>) -> T {
        let mut result = None;
        self.record
            .send_modify(|record| result = Some(change(record)));
        result.expect("it was just set").unwrap_or_else(|error| {
            let _ = writeln!(stderr(), "error: cannot keep the record: {error}");
            std::process::exit(1)
        })
    }
}

/// A request whose head is in the record. If it is dropped before its end, its body is incomplete.
struct Arriving {
    stub: Stub,
    id: RequestId,
}

impl Arriving {
    async fn respond(self, request: Request<Incoming>) -> Response {
        let (head, mut body) = request.into_parts();
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else {
                return control::refusal("the body is incomplete");
            };
            let chunk = frame.into_data().unwrap_or_default();
            self.stub.change(|it| it.add_chunk(self.id, &chunk));
        }
        let rule = self.rule().await;
        self.stub.change(|it| it.end(self.id, rule.as_ref()));

        let response = rule
            .as_ref()
            .map_or_else(Rule::default_response, |it| it.response());
        let (path, status) = (head.uri.path(), response.status());
        let _ = writeln!(stdout(), "{} {path}: {}", head.method, status.as_u16());
        if let Some(delay) = rule.and_then(|it| it.delay()) {
            sleep(delay).await;
        }
        response
    }

    /// Selects the rule for the response, and notes the faults that the request has narrowly
    /// missed.
    async fn rule(&self) -> Option<Arc<Rule>> {
        let candidates = self.stub.record.borrow().rules_for(self.id);
        let mut matching = Vec::new();
        for rule in candidates {
            // After a match that cannot be used up, only the faults that it hides are of interest.
            let lasting = matching
                .iter()
                .find(|it: &&Arc<Rule>| it.written.times.is_none());
            if lasting.is_some_and(|it| !self.stub.record.borrow().rules().may_hide(it, &rule)) {
                continue;
            }
            let result = self.test(&rule).await?;
            if result.holds {
                matching.push(rule);
            } else if result.misses_threshold {
                self.stub.change(|it| it.add_miss(&rule, Miss::Threshold));
            }
        }

        // Other requests may have used up a rule during the tests.
        let mut usable = matching.into_iter().filter(|it| !it.is_used_up());
        let winner = usable.next()?;
        for rule in usable {
            if self.stub.record.borrow().rules().may_hide(&winner, &rule) {
                let miss = Miss::HiddenBy(winner.written.selection());
                self.stub.change(|it| it.add_miss(&rule, miss));
            }
        }
        Some(winner)
    }

    /// Tests the condition of `rule`. Returns `None` if the stub has forgotten the request.
    async fn test(&self, rule: &Rule) -> Option<ConditionResult> {
        let Some(condition) = &rule.selector.condition else {
            return Some(ConditionResult {
                holds: true,
                ..ConditionResult::default()
            });
        };
        let request = self.stub.change(|it| it.whole(self.id))?;
        Some(request.test(condition).await)
    }
}

impl Drop for Arriving {
    fn drop(&mut self) {
        self.stub.change(|it| it.cut(self.id));
    }
}
