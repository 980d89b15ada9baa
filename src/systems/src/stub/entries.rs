//! The entries in the file of a stub, and how requests are put together from them.
//!
//! A request is a `Head`, any number of `Chunk`s, and an `End` or a `Loss::Cut`. The entries of
//! concurrent requests are interleaved, so each names its request by its number.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use trellis_apps::{RecordPlace, StubRule};
use trellis_requests::StubRequest;

use super::{log::Span, rules::Miss};

/// Beyond this size of the file, requests are kept without their bodies.
pub(super) const BYTES_MAX: u64 = 1 << 30;

/// A change of the record.
#[derive(Serialize, Deserialize)]
pub(super) enum Entry {
    /// With the value of [`trellis_apps::STEP_HEADER`].
    Rule(StubRule, Option<u64>),
    /// With the method and the target. Its bytes are the headers.
    Head(String, String),
    /// The bytes of this entry are a part of the body.
    Chunk(usize),
    /// The rest of the body is left out.
    Loss(usize, Loss),
    /// The request is complete, and gets the response of the rule at this position.
    End(usize, Option<usize>),
    /// A request has reached the fault at this position without getting its response.
    Miss(usize, Miss),
    Garbled,
    /// A scenario has borrowed the stub. Requests count from here.
    Lent,
    /// The loan has ended, and so have its rules.
    Returned,
}

/// Why a body is not kept.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum Loss {
    TooLarge,
    RecordFull,
    Cut,
}

/// A request whose headers and body are in the file.
pub(super) struct Received {
    pub(super) place: RecordPlace,
    pub(super) method: String,
    pub(super) target: String,
    pub(super) headers: Span,
    pub(super) body: Result<Vec<Span>, Loss>,
    pub(super) body_bytes: usize,
}

/// Follows the entries in their order, and holds only the requests that have not ended yet.
#[derive(Default)]
pub(super) struct Assembler {
    /// The place of the next entry.
    pub(super) next: RecordPlace,
    /// The unfinished requests, by their numbers.
    pub(super) arriving: BTreeMap<usize, Received>,
}

impl Assembler {
    /// Takes the next entry, and returns the request that it ends. A request is ignored unless
    /// `is_wanted` accepts its method and its target.
    pub(super) fn push(
        &mut self,
        entry: &Entry,
        span: Span,
        is_wanted: impl FnOnce(&str, &str) -> bool,
    ) -> Option<Received> {
        let place = self.next;
        self.next.offset = span.end();
        match entry {
            Entry::Head(method, target) => {
                self.next.requests += 1;
                if is_wanted(method, target) {
                    let request = Received {
                        place,
                        method: method.clone(),
                        target: target.clone(),
                        headers: span,
                        body: Ok(Vec::new()),
                        body_bytes: 0,
                    };
                    self.arriving.insert(place.requests, request);
                }
            }
            Entry::Chunk(number) => {
                let request = self.arriving.get_mut(number)?;
                request.body_bytes += span.length as usize;
                request.body.as_mut().ok()?.push(span);
            }
            Entry::Loss(number, loss) => {
                let request = self.arriving.get_mut(number)?;
                if request.body.is_ok() {
                    request.body = Err(*loss);
                }
                if matches!(loss, Loss::Cut) {
                    return self.arriving.remove(number);
                }
            }
            Entry::End(number, _) => return self.arriving.remove(number),
            _ => {}
        }
        None
    }
}

/// A request for a message. The query is left out, because it may contain a credential.
pub(super) fn shown(method: &str, target: &str) -> String {
    let path = target.split('?').next().unwrap_or_default();
    format!("{method} {path}")
}

impl Loss {
    pub(super) fn reason(self) -> String {
        match self {
            Self::TooLarge => StubRequest::too_large(),
            Self::RecordFull => format!("the stub has already kept {BYTES_MAX} bytes"),
            Self::Cut => "its connection ended before it was complete".to_owned(),
        }
    }
}
