//! Bitcoin sources with real nodes: litecoind on regtest, if it is installed.

use std::time::Duration;

use serde_json::json;
use test_support::{
    machine,
    test_folder::{TestFolder, node},
};
use tokio::time::{sleep, timeout};
use trellis::systems::bitcoin::BitcoinApp;
use trellis_chain::{
    BlockId, ChainObserver, ChainObserverConfig, ChainSource, LedgerConfig, SourceErrorKind,
    StartAt, Submitted,
};
use trellis_observation::{ObservedSource, Observer as _};
use trellis_runtime::{Cluster, Journal};
use trellis_systems::bitcoin::rpc::BitcoinSource;

const TIMEOUT: Duration = Duration::from_mins(1);

struct Node {
    cluster: Cluster,
    folder: TestFolder,
    peer_address: String,
    source: BitcoinSource,
}

impl Node {
    async fn start(name: &str) -> Self {
        let app = BitcoinApp::litecoin("test".to_owned().into()).with_finality_depth(10);
        let folder = TestFolder::new(name);
        let mut request = folder.request(app.clone(), vec![node(name, &[])]);
        request.spec.ready_within = TIMEOUT;
        let cluster = Cluster::boot(request, Journal::default()).await.unwrap();
        let node = &cluster.running()[0];
        Self {
            source: app.source(node).unwrap(),
            peer_address: app.peer_address(node).unwrap(),
            cluster,
            folder,
        }
    }

    async fn release(self) {
        self.cluster.release().await.unwrap();
        self.folder.assert_clean();
    }

    async fn mine(&self, blocks: u32) -> BlockId {
        let rpc = self.source.rpc();
        let wallet = rpc.open_wallet("miner").await.unwrap();
        let address = wallet.new_address().await.unwrap();
        // The time limit of one call for all blocks would demand a rate of mining.
        for _ in 0..blocks {
            rpc.generate_to_address(1, &address).await.unwrap();
        }
        self.source.head().await.unwrap().tip
    }
}

async fn eventually(mut is_true: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !is_true().await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, waiting).await.expect("it becomes true");
}

#[tokio::test]
async fn a_whole_chain_is_read_and_its_headers_are_valid() {
    if !has_litecoind() {
        return;
    }
    let node = Node::start("miner").await;
    let tip = node.mine(260).await;
    let source = &node.source;

    let head = source.head().await.unwrap();
    assert_eq!((head.tip, head.height), (tip, 260));
    let ids = source.ancestors(tip, None).await.unwrap();
    assert_eq!((ids[0], ids[10]), (tip, head.finalised));
    let some = source.ancestors(tip, Some(ids[7])).await.unwrap();
    assert_eq!(some, ids[..=7]);
    assert_eq!(source.forged_header(ids[3], ids[4]).await.unwrap(), None);
    let forged = source.forged_header(ids[3], ids[5]).await.unwrap().unwrap();
    assert!(forged.contains("the parent in the header is"), "{forged}");

    // The wallet of the miner, computed from the blocks.
    let address = node.source.rpc().open_wallet("miner").await.unwrap();
    let address = address.new_address().await.unwrap();
    source.rpc().generate_to_address(2, &address).await.unwrap();
    let config = ChainObserverConfig::default()
        .with_start(StartAt::Genesis)
        .with_ledger(LedgerConfig::default());
    let observer = ChainObserver::new(config);
    let sources = [ObservedSource::new(
        "NODE_1",
        std::sync::Arc::new(source.clone()) as _,
    )];
    let mut state = observer.init(&sources).await.unwrap();
    eventually(async || {
        observer
            .poll(&sources, &mut state)
            .await
            .map_err(|failure| failure.error)
            .unwrap();
        observer
            .snapshot(&state)
            .best_head()
            .is_some_and(|head| head.height == 262)
    })
    .await;
    let view = observer.snapshot(&state);
    let wallet = view
        .wallet(&address.into(), &["NODE_1"], &Submitted::default())
        .unwrap();
    assert_eq!(
        (wallet.outputs_count(), wallet.balance()),
        (2, 5_000_000_000)
    );
    node.release().await;
}

#[tokio::test]
async fn a_stale_branch_is_left_and_its_blocks_can_still_be_read() {
    if !has_litecoind() {
        return;
    }
    let (one, two) = tokio::join!(Node::start("loser"), Node::start("winner"));
    let lost = one.mine(2).await;
    let won = two.mine(3).await;

    one.source.connect(&two.peer_address).await.unwrap();
    eventually(async || one.source.head().await.unwrap().tip == won).await;

    assert_eq!(one.source.peers().await.unwrap().count, 1);
    let ids = one.source.ancestors(lost, None).await.unwrap();
    assert_eq!(ids.len(), 2, "a stale block names its parent only");
    assert!(one.source.block(lost).await.unwrap().is_some());
    // The other node never had the full block.
    assert_eq!(two.source.block(lost).await.unwrap(), None);
    let refused = one.source.submit("00").await.unwrap_err();
    std::assert_matches!(
        refused.kind,
        SourceErrorKind::Node { code: -22, .. },
        "{refused}"
    );
    let mempool = one
        .source
        .rpc()
        .call::<serde_json::Value>("getrawmempool", json!([]))
        .await;
    assert_eq!(mempool.unwrap(), json!([]));
    tokio::join!(one.release(), two.release());
}

/// Asks in turn: Debian's start script creates `~/.litecoin`, and fails if another one does so at the same time.
pub(crate) fn has_litecoind() -> bool {
    static TURN: std::sync::Mutex<()> = std::sync::Mutex::new(());
    let _turn = TURN.lock();
    machine::has(&["litecoind", "-version"], "apt-get install litecoind")
}
