//! Marks: the numbers from before a request, so that a later claim counts the rise which the request has caused.

use std::{collections::BTreeMap, time::Duration};

use bigdecimal::BigDecimal;
use trellis_clock::{Instant, sleep, timeout};
use trellis_domain::NodeName;

use super::{Following, Watcher, claim::Claim, timeline::Timelines, view::ANSWER_WITHIN};
use crate::data::value::decimal;

/// A number that changes in this time rises by itself, and gets no mark: the request may be the one that stops it.
const AT_REST_FOR: Duration = Duration::from_millis(500);

/// The number of each node that was at rest.
#[derive(Debug, Default)]
pub struct Marks(pub(super) BTreeMap<NodeName, BigDecimal>);

impl Marks {
    /// Reads the value of `claim` twice.
    pub async fn take(watcher: &Watcher, claim: &mut Claim) -> Self {
        let first = Self::look(watcher, claim).await;
        sleep(AT_REST_FOR).await;
        let mut second = Self::look(watcher, claim).await;
        second
            .0
            .retain(|node, number| first.0.get(node) == Some(number));
        second
    }

    /// `claim`, counting rises from these numbers.
    pub fn applied_to(self, mut claim: Claim) -> Claim {
        claim.marks = self;
        claim
    }

    async fn look(watcher: &Watcher, claim: &mut Claim) -> Self {
        let begun = Instant::now();
        let mut feed = Following::new(watcher.sampler.subscribe(claim));
        let mut timelines = Timelines::new(claim, begun);
        let answered = async {
            feed.advance(&mut timelines).await;
            while !timelines.all_asked_since(begun) {
                feed.advance(&mut timelines).await;
            }
        };
        let _ = timeout(ANSWER_WITHIN, answered).await;
        let view = timelines.view();
        let number =
            |node: &NodeName| Some((node.clone(), decimal(&claim.value_of(node, &view)?)?));
        Self(view.nodes.keys().filter_map(number).collect())
    }
}
