//! The transactions that the responses to a load name.

use std::time::Duration;

use trellis_apps::Unread;
use trellis_requests::{Answer, RequestError, ValueRef, json::Value};
use trellis_sessions::{chain::ChainSession, transaction_in};

use super::tally::Tally;

/// How a load names the transactions that it sends.
pub(super) struct Naming {
    /// Where each response has the id.
    pub(super) value: ValueRef,
    pub(super) chain: ChainSession,
}

impl Naming {
    /// The error is the rest of a sentence about the node.
    fn follow(&self, answer: &Answer, found: Option<&Value>) -> Result<(), String> {
        let value = &self.value;
        let found = found.ok_or_else(|| format!("answered without {value}: {answer}"))?;
        let (id, _) =
            transaction_in(found).map_err(|why| format!("answered, but {value} {why}"))?;
        self.chain.follow_sent(id);
        Ok(())
    }
}

/// The answer, and why it names no transaction although it is a success and should.
///
/// The `tally` learns of a success that could not be decoded completely.
pub(super) async fn read(
    unread: Unread<'_>,
    within: Duration,
    naming: Option<&Naming>,
    tally: &Tally,
) -> Result<(Answer, Option<String>), RequestError> {
    let undecoded = unread.undecoded();
    let (answer, found) = match naming {
        Some(naming) => Box::pin(unread.read_with_value(&naming.value, within)).await?,
        None => (unread.read(within).await?, None),
    };
    if !answer.is_success {
        return Ok((answer, None));
    }
    if let Some(reason) = undecoded {
        tally.note_undecoded(reason);
    }
    let problem = naming.and_then(|naming| naming.follow(&answer, found.as_ref()).err());
    Ok((answer, problem))
}
