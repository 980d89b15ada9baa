//! The guess whether a response with a successful status is an error, for a file without the key `error`.
//!
//! A guess can only make a response unknown. Each further rule would fail some correct system, so where it misses, users set that key.

pub(crate) mod signs;
mod writes;

use std::collections::BTreeMap;

use trellis_clock::Instant;
use trellis_domain::KindName;

use self::{
    signs::{Fields, Sign, is_data},
    writes::Acknowledgements,
};

/// What a response is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A readiness probe.
    Ready,
    /// A request of `setup` or `reset`.
    Setup,
    /// A single request or a wait, whose caller looks at the response.
    Step,
    /// A poll of a watched value.
    Watch,
    /// A request of a load.
    Load,
    /// A write or a delete without a filter. After a sign of an error, its caller reads the key.
    Change,
    /// Another operation of a client, a fault, or a request about a chain.
    Operation,
    /// A read, a poll or a dequeue of a client.
    Lookup {
        /// Whether a write has been acknowledged before.
        has_written: bool,
    },
}

/// What the responses of one cluster have shown.
#[derive(Default)]
pub struct Guess {
    /// By the text of the request, and the kind of the node.
    usual: BTreeMap<String, BTreeMap<Option<KindName>, Usual>>,
    /// What the responses to writes have looked like.
    pub writes: Acknowledgements,
    /// The last operation of a client that was unknown.
    pub last_unknown: Option<(Instant, String)>,
}

/// The first success of a request that had no sign of an error, or else its first success.
struct Usual {
    sign: Option<Sign>,
    /// The names of its fields with data.
    fields: Vec<String>,
    /// Whether any success had an error beside its data.
    had_error: bool,
}

impl Guess {
    /// Whether `body` may be an error. If not, it is remembered as a success of `request`.
    pub fn is_suspect(
        &mut self,
        kind: Option<KindName>,
        request: &str,
        body: &str,
        purpose: Purpose,
    ) -> bool {
        let sign = Sign::of(body);
        let usual = self.usual.get_mut(request).and_then(|it| it.get_mut(&kind));
        if sign.is_some_and(|it| may_be_error(it, body, usual.as_deref(), purpose)) {
            return true;
        }
        let had_error = matches!(sign, Some(Sign::Message | Sign::Flag))
            || usual.as_ref().is_some_and(|it| it.had_error);
        if let Some(usual) = usual.filter(|it| it.sign.is_none() || sign.is_some()) {
            usual.had_error = had_error;
        } else {
            let fields = Fields::of(body);
            let data = fields.names().filter(|it| is_data(it));
            let usual = Usual {
                sign,
                fields: data.map(str::to_owned).collect(),
                had_error,
            };
            let kinds = self.usual.entry(request.to_owned()).or_default();
            kinds.insert(kind, usual);
        }
        false
    }

    /// Whether a response to `request` had an error beside its data, and counted as a success.
    pub fn took_error_for_data(&self, request: &str) -> bool {
        let kinds = self.usual.get(request);
        kinds.is_some_and(|kinds| kinds.values().any(|it| it.had_error))
    }
}

fn may_be_error(sign: Sign, body: &str, usual: Option<&Usual>, purpose: Purpose) -> bool {
    use Purpose::{Change, Lookup, Operation, Ready, Step};
    use Sign::{Flag, Line, Message, Page};
    let is_new = usual.is_some_and(|it| it.sign != Some(sign));
    let lacks_fields = |usual: &Usual| {
        let fields = Fields::of(body);
        let kept = usual.fields.iter().filter(|it| fields.has(it)).count();
        if usual.fields.is_empty() {
            // Text and bare acknowledgements have no fields to lose.
            return is_new;
        }
        // An error may repeat one field of its request, such as an id.
        kept <= 1 && kept < usual.fields.len()
    };
    match (purpose, sign) {
        // Probes and steps may ask for any text.
        (Ready | Step, Page | Line) => false,
        (Ready, _) => sign.is_all_of(body),
        // An error that is taken for a value or for an acknowledgement would blame the store.
        (Lookup { .. }, Message | Flag) | (Lookup { has_written: true }, Page) => true,
        (Lookup { .. } | Change | Operation, _) if is_new => true,
        (Change, Message) => false,
        // The rule for steps, waits, watches and load.
        _ => sign.is_all_of(body) || usual.is_some_and(lacks_fields),
    }
}
