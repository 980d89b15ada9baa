//! Inscriptions: data that executors write into the chain with each block.

use std::{collections::BTreeSet, fmt, time::Duration};

use futures::FutureExt as _;
use readable::joined;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use trellis_chain::{ChainView, Inclusion, TxId};
use trellis_domain::{NodeHandle, NodeName};
use trellis_macros::async_trait;
use trellis_sessions::Absent;
use trellis_settings::Limit;

use super::{
    delivery::{Delivery, Recovery},
    transfers::{Queue, Rate},
};
use crate::{
    Context, Plan, StepError, StepResult, Workload,
    chain::{
        AccountRef, ChainFeature, NamedWallet, Payload, WalletResource, WalletView, Witnesses,
    },
    clients::EXECUTOR,
    share::Share,
};

/// The size of an inscription in a channel.
const CHANNEL_BYTES: usize = 32;
/// The size of a blob.
const BLOB_BYTES: usize = 1_024;
/// The account that pays the fees, above those of other workloads.
const ACCOUNT: u64 = 1 << 32;
/// It has outputs for the fees of this many blocks, so that it can pay again before its change is in a block.
const BLOCKS_AHEAD: u64 = 6;
const OUTPUTS_MAX: u64 = 1_000;
const OUTPUT_VALUE: u64 = 1_000_000;
/// The longest wait for inclusion; a workload has a minute to stop.
const INCLUDED_WITHIN_MAX: Duration = Duration::from_secs(50);
/// The number of lost transactions that an error lists.
const LISTED_MAX: usize = 10;

/// Channel inscriptions and blobs after each new block, submitted through the nodes of the kind `executor` in turn. A blob is an inscription of 1 KiB.
///
/// It fails if none is accepted, if more than half fail without a fault, or if an accepted one is not on the chain in the end. After a restart of a node, those that were lost with its mempool are submitted once more.
#[derive(Debug, Clone, Copy)]
#[must_use]
pub struct Inscriptions {
    channel: u32,
    blobs: u32,
    included_within: Option<Duration>,
}

impl Inscriptions {
    /// `rate` channel inscriptions after each new block, and no blobs.
    pub fn per_block(rate: u32) -> Self {
        Self {
            channel: rate,
            blobs: 0,
            included_within: None,
        }
    }

    /// Sets the number of blobs after each new block.
    pub fn with_blobs(mut self, rate: u32) -> Self {
        self.blobs = rate;
        self
    }

    /// Sets the deadline for their inclusion, counted from the end of the workloads: at most 50 seconds. The default is that, or 14 block times.
    pub fn included_within(mut self, duration: Duration) -> Self {
        self.included_within = Some(duration);
        self
    }

    fn rate(&self) -> u32 {
        self.channel.saturating_add(self.blobs)
    }
}

impl fmt::Display for Inscriptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { channel, blobs, .. } = self;
        write!(
            f,
            "{channel} channel inscriptions and {blobs} blobs a block"
        )
    }
}

#[async_trait]
impl Workload for Inscriptions {
    fn plan(&self, plan: &mut Plan) {
        plan.require_chain(self);
        plan.require_feature(self, ChainFeature::Inscriptions);
        plan.require_limit(self, Limit::RATE, self.rate());
        if self.rate() == 0 {
            plan.refuse(format!("{self}: it needs a rate"));
        }
        if self.included_within > Some(INCLUDED_WITHIN_MAX) {
            plan.refuse(format!(
                "{self}: the deadline for their inclusion is at most {INCLUDED_WITHIN_MAX:?}"
            ));
        }
        if !plan.kinds.values().any(|kind| kind.as_str() == EXECUTOR) {
            plan.refuse(format!(
                "{self}: there is no executor to submit them; add one to the topology"
            ));
        }
        plan.chain.resources.push(WalletResource {
            account_index: ACCOUNT,
            token_count: (u64::from(self.rate()) * BLOCKS_AHEAD).min(OUTPUTS_MAX),
            token_amount: OUTPUT_VALUE,
        });
    }

    async fn run(&self, context: &Context) -> StepResult {
        let delivery = Delivery::begin(context);
        let wallets = wallets(context).await?;
        let wallet = &wallets[0];
        let inscribe = |_| async move {
            let submitted = submit(context, wallet, &[0; CHANNEL_BYTES], &context.interrupt);
            submitted.await.map(drop)
        };
        let recovery = Recovery {
            within: context.chain()?.included_within(),
            ..Recovery::since(0)
        };
        let sent = Box::pin(self.submit_until_stopped(context, &wallets, &delivery));
        let attended = delivery.attend(context, |_| recovery, inscribe);
        let (sent, _attending) = tokio::try_join!(sent, attended.map(Ok))?;
        let (inscriptions, blobs) = (sent.ids.len() - sent.blobs, sent.blobs);
        let counts = format!(
            "{inscriptions} inscriptions and {blobs} blobs accepted by {}, {} failed, {} not sent",
            joined(&sent.executors, " and "),
            sent.failed,
            sent.unsent
        );
        let problem = if sent.ids.is_empty() && sent.failed == 0 {
            "none was submitted: there was no new block".to_owned()
        } else if self.channel > 0 && inscriptions == 0 {
            "no channel inscription was accepted".to_owned()
        } else if self.blobs > 0 && blobs == 0 {
            "no blob was accepted".to_owned()
        } else if !delivery.is_met(Share::HALF) {
            format!(
                "more than half failed or were not sent, and no fault explains it ({counts}); lower the rates"
            )
        } else {
            context.note(format!("{self}: {counts}"));
            self.confirm_included(context, &sent.ids).await?;
            return delivery.confirm(context, recovery, inscribe).await;
        };
        Err(match sent.last_error {
            Some(error) => error.within(problem),
            None => StepError::inconclusive(problem),
        })
    }
}

#[derive(Default)]
struct Sent {
    /// The accepted transactions, how many of them are blobs, and the nodes that accepted them.
    ids: Vec<TxId>,
    blobs: usize,
    executors: BTreeSet<NodeName>,
    failed: u64,
    unsent: u64,
    last_error: Option<StepError>,
}

impl Inscriptions {
    async fn submit_until_stopped(
        &self,
        context: &Context,
        wallets: &[WalletView],
        delivery: &Delivery,
    ) -> StepResult<Sent> {
        let chain = context.chain()?;
        let (mut random, mut sent) = (context.random(self), Sent::default());
        let mut queue = Queue::new(Rate::PerBlock(self.rate()));
        let submitting = async {
            let are_blobs = (0..self.rate()).map(|number| number >= self.channel);
            for (is_blob, wallet) in are_blobs.cycle().zip(wallets.iter().cycle()) {
                let Some(due) = queue.next(context, chain).await else {
                    break;
                };
                let mut bytes = vec![0; if is_blob { BLOB_BYTES } else { CHANNEL_BYTES }];
                random.fill(&mut bytes);
                // Those of a first block after the stop are still submitted.
                let stop = if context.stop.is_cancelled() {
                    &context.interrupt
                } else {
                    &context.stop
                };
                match submit(context, wallet, &bytes, stop).await {
                    Ok(Some((id, executor))) => {
                        sent.ids.push(id);
                        sent.blobs += usize::from(is_blob);
                        sent.executors.insert(executor);
                        delivery.succeed(None, 1, due);
                    }
                    Ok(None) => {
                        sent.unsent += 1;
                        delivery.fail(None, 1, due);
                    }
                    Err(error) => {
                        sent.failed += 1;
                        sent.last_error = Some(error);
                        delivery.fail(None, 1, due);
                    }
                }
            }
        };
        let stopped = context.stop.cancelled().map(|()| Instant::now());
        let ((), stopped) = tokio::join!(submitting, stopped);
        let (backlog, since) = queue.backlog(stopped);
        delivery.fail(None, backlog, since);
        sent.unsent += backlog;
        Ok(sent)
    }

    async fn confirm_included(&self, context: &Context, ids: &[TxId]) -> StepResult {
        let chain = context.chain()?;
        // A fault that has begun goes on until it is healed.
        drop(context.arbiter.all().await);
        let has_restarted = |node: &NodeHandle| node.incarnation > 1;
        if context.cluster.running().iter().any(has_restarted) {
            chain.resubmit().await?;
        }
        let goal = format!(
            "all {} inscriptions and blobs to be on the chain",
            ids.len()
        );
        let mut lost = Vec::new();
        let within = self
            .included_within
            .unwrap_or_else(|| chain.blocks_within(1, INCLUDED_WITHIN_MAX));
        let confirmed = chain.confirm(Witnesses::Any, &goal, within, |view| {
            lost = not_included(view, ids);
            lost.is_empty()
        });
        let error = match confirmed.await {
            Ok(evidence) => {
                context.cluster.journal().passed(goal, evidence);
                return Ok(());
            }
            Err(error) => Absent::Transactions(ids).blame(chain, error),
        };
        let line = |(id, inclusion): &(TxId, Option<Inclusion>)| match inclusion {
            Some(inclusion) => format!("\n  {id}: {inclusion}"),
            None => format!("\n  {id}: unknown"),
        };
        let listed: String = lost.iter().take(LISTED_MAX).map(line).collect();
        Err(error.with_text(format!("{error}\n{} are not included:{listed}", lost.len())))
    }
}

fn executors(context: &Context) -> Vec<NodeName> {
    let executors = context.node_clients().executor_clients().iter();
    executors.map(|it| it.name().clone()).collect()
}

/// One wallet at each executor.
async fn wallets(context: &Context) -> StepResult<Vec<WalletView>> {
    let mut wallets = Vec::new();
    for home in executors(context) {
        let wallet = NamedWallet {
            name: "INSCRIPTIONS".to_owned(),
            account: AccountRef::Index(ACCOUNT),
            home,
        };
        wallets.push(context.chain()?.open(wallet).await?);
    }
    Ok(wallets)
}

/// Submits `bytes` through the home of `wallet`, or another executor if that is down. Returns the transaction and that node; `None` if `stop` comes first.
async fn submit(
    context: &Context,
    wallet: &WalletView,
    bytes: &[u8],
    stop: &CancellationToken,
) -> StepResult<Option<(TxId, NodeName)>> {
    let chain = context.chain()?;
    let through = WalletView {
        group: executors(context),
        ..wallet.clone()
    };
    // Coins that are selected for a transaction stay reserved.
    chain.gateway(&through)?;
    let built = chain.build(wallet, Payload::Inscription(bytes), chain.included_within());
    let Some(built) = stop.run_until_cancelled(built).await.transpose()? else {
        return Ok(None);
    };
    let executor = chain.gateway(&through)?.name().clone();
    chain.submit(&through, &built).await?;
    Ok(Some((built.effect.id, executor)))
}

/// The transactions among `ids` that are not on the chain of the majority, with their states.
fn not_included(view: &ChainView, ids: &[TxId]) -> Vec<(TxId, Option<Inclusion>)> {
    let nodes = view.nodes.values().filter(|node| node.observed);
    let nodes: Vec<&str> = nodes.map(|node| &*node.name).collect();
    let states = ids.iter().map(|id| (*id, view.inclusion(id, &nodes)));
    let lost = states.filter(|(_, state)| !state.as_ref().is_some_and(Inclusion::is_included));
    lost.collect()
}
