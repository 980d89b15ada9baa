//! The peers of nodes, observed while a step waits for them.

use std::{collections::BTreeMap, convert::Infallible, sync::Arc, time::Duration};

use trellis_chain::{ChainSource, Peers};
use trellis_macros::async_trait;
use trellis_observation::{DynError, ObservedSource, Observer, PollFailure, poll_sources};

/// The number of nodes that are polled concurrently.
const CONCURRENT_MAX: usize = 16;
/// How long a node may take to answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The last answer of each node, or its error.
pub type PeersView = Arc<BTreeMap<String, Result<Peers, String>>>;

/// Polls the peers of nodes.
pub struct PeersObserver;

#[async_trait]
impl Observer for PeersObserver {
    type Source = Arc<dyn ChainSource>;
    type State = PeersView;
    type Snapshot = PeersView;
    type Event = Infallible;

    async fn init(&self, _: &[ObservedSource<Self::Source>]) -> Result<PeersView, DynError> {
        Ok(PeersView::default())
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<Self::Source>],
        state: &mut PeersView,
    ) -> Result<Vec<Infallible>, PollFailure<Infallible>> {
        let ask = async |source: Arc<dyn ChainSource>| source.peers().await;
        let polls = poll_sources(sources, CONCURRENT_MAX, ANSWER_WITHIN, ask).await;
        let answers = polls.into_iter().map(|poll| {
            let answer = poll.result.map_err(|error| error.to_string());
            (poll.name.clone(), answer)
        });
        *state = Arc::new(answers.collect());
        Ok(Vec::new())
    }

    fn snapshot(&self, state: &PeersView) -> PeersView {
        Arc::clone(state)
    }
}

/// One line for each node.
pub fn describe_peers(view: &PeersView) -> String {
    let lines = view.iter().map(|(name, answer)| match answer {
        Ok(peers) => format!("\n  {name}: {} ({})", peers.count, peers.ids.join(", ")),
        Err(error) => format!("\n  {name}: no answer ({error})"),
    });
    format!("peers:{}", lines.collect::<String>())
}
