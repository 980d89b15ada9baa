//! Properties of the sync check through the real clients, in paused time.

use std::{
    collections::BTreeMap,
    env,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, UNIX_EPOCH},
};

use axum::{
    Json, Router,
    body::Bytes,
    extract::{ConnectInfo, Query},
    http::{StatusCode, Uri},
    response::IntoResponse as _,
};
use fastrand::Rng;
use tokio::{net::TcpListener, task::JoinSet, time::sleep};
use trellis_chain::{
    http::{HttpAuth, HttpConfig},
    sync::{SyncCheck, Verdict},
};

use super::interfaces::{INTERVAL, Node, blocks};

pub(super) const APPS: [&str; 5] = ["devchain", "litecoin", "ethereum", "substrate", "cometbft"];
pub(super) const TOP: usize = 200;

const ERRORS: [(u16, &str); 16] = [
    (200, ""),
    (200, "<html>Checking your browser</html>"),
    (200, r#"{"result":"0x"#),
    (200, r#"{"error":"try later"}"#),
    (200, r#"{"error":{"code":-32000,"message":"busy"}}"#),
    (200, r#"{"error":{"code":-32007,"message":"limit"}}"#),
    (200, r#"{"error":{"code":-32601,"message":"no method"}}"#),
    (301, ""),
    (401, "who are you"),
    (403, "<html>Forbidden</html>"),
    (404, ""),
    (404, r#"{"code":404,"message":"no upstream"}"#),
    (429, ""),
    (500, r#"{"error":{"code":-32603,"message":"internal"}}"#),
    (503, "starting"),
    (520, r#"{"message":"unknown"}"#),
];

/// One error, for the request with this number, of all that the nodes get.
type Planted = Option<(usize, (u16, &'static str))>;

/// Each with its name, the local node and then its peers, and the right exit code.
fn worlds(app: &str) -> Vec<(&'static str, Vec<Node>, u8)> {
    let start = UNIX_EPOCH.elapsed().unwrap().as_secs() - TOP as u64 * INTERVAL;
    let [main, branch, other] = [u64::MAX, 190, 0].map(|fork| blocks(start, TOP as u64, fork));
    let at = |peer_id, top| Node::new(&main, peer_id, top);
    let forked = Node {
        blocks: branch,
        ..at(0, TOP)
    };
    let foreign = match app {
        "litecoin" | "substrate" => Node {
            blocks: other,
            ..at(0, TOP)
        },
        _ => Node {
            chain_id: 2,
            ..at(0, TOP)
        },
    };
    // Substrate has no block times.
    let with_stale_peers = if app == "substrate" { 3 } else { 1 };
    let mut worlds = vec![
        ("synced", vec![at(0, TOP), at(1, TOP), at(2, TOP - 1)], 0),
        ("behind", vec![at(0, 100), at(1, TOP)], 1),
        ("forked", vec![forked, at(1, TOP)], 1),
        ("foreign", vec![foreign, at(1, TOP)], 4),
        ("ahead", vec![at(0, TOP), at(1, TOP - 5)], 3),
        (
            "stale",
            vec![at(0, 100), at(1, 100), at(2, 100), at(3, TOP)],
            with_stale_peers,
        ),
    ];
    if !["litecoin", "ethereum"].contains(&app) {
        worlds.push(("itself", vec![at(0, TOP), at(0, TOP)], 3));
    }
    worlds
}

/// The exit code, the last line, and the number of requests.
pub(super) async fn check(app: &str, nodes: &[Node], planted: Planted) -> (u8, String, usize) {
    // These chains never grow, so a steady one passes only by its times.
    let stall_after = (app != "substrate").then_some(Duration::from_mins(1));
    check_with(app, nodes, planted, stall_after).await
}

/// The same with the pause that the user allows.
pub(super) async fn check_with(
    app: &str,
    nodes: &[Node],
    planted: Planted,
    stall_after: Option<Duration>,
) -> (u8, String, usize) {
    let has_times = app != "substrate";
    let app = trellis::applications().find(app).unwrap();
    let chain = app.chain.unwrap();
    let (requests, mut tasks, mut sources) =
        (Arc::new(AtomicUsize::new(0)), JoinSet::new(), Vec::new());
    // Paused time jumps to the next timer while an answer is under way, so there must be a near one.
    tasks.spawn(async {
        loop {
            sleep(Duration::from_millis(10)).await;
        }
    });
    for (index, node) in nodes.iter().cloned().enumerate() {
        let requests = Arc::clone(&requests);
        let clients = Arc::new(Mutex::new(BTreeMap::new()));
        let answer = move |ConnectInfo(client): ConnectInfo<SocketAddr>,
                           uri: Uri,
                           Query(query): Query<BTreeMap<String, String>>,
                           body: Bytes| async move {
            let node = {
                let mut clients = clients.lock().unwrap();
                let next = clients.len();
                node.for_connection(*clients.entry(client).or_insert(next))
            };
            let number = requests.fetch_add(1, Relaxed);
            if !node.delay.is_zero() {
                sleep(node.delay).await;
            }
            match (planted, serde_json::from_slice(&body)) {
                (Some((at, (status, body))), _) if at == number => {
                    (StatusCode::from_u16(status).unwrap(), body).into_response()
                }
                (_, Ok(call)) if uri.path() == "/" => Json(node.call(&call)).into_response(),
                _ => node
                    .get(uri.path(), &query)
                    .map(Json)
                    .ok_or((StatusCode::NOT_FOUND, "Not found"))
                    .into_response(),
            }
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().fallback(answer);
        let service = router.into_make_service_with_connect_info::<SocketAddr>();
        tasks.spawn(async { axum::serve(listener, service).await });
        let config = HttpConfig::new(
            format!("NODE_{index}"),
            url.parse().unwrap(),
            HttpAuth::None,
        );
        sources.push(chain.source_at(config).unwrap());
    }
    let peers = sources.split_off(1);
    let mut check = SyncCheck::new(sources, peers, Duration::from_secs(20));
    check.rules.is_steady = chain.is_steady() && has_times;
    check.rules.stall_after = stall_after;
    let end = check.conclude(|_| {}).await;
    let code = match end.report.progress.verdict.verdict {
        Verdict::Synced => 0,
        Verdict::NoTarget(_) => 3,
        Verdict::OtherNetwork { .. } => 4,
        _ => 1,
    };
    (code, end.text, requests.load(Relaxed))
}

/// The number of changes to each world on each interface.
fn rounds() -> usize {
    env::var("TRELLIS_TEST_ROUNDS").map_or(2, |it| it.parse().unwrap())
}

#[tokio::test(start_paused = true)]
async fn an_error_of_any_shape_at_any_one_request_never_changes_the_verdict() {
    let (mut random, mut wrong) = (Rng::with_seed(1), Vec::new());
    for (round, app) in (0..rounds()).flat_map(|round| APPS.map(|app| (round, app))) {
        for (name, nodes, right) in worlds(app) {
            let (code, text, requests) = check(app, &nodes, None).await;
            assert_eq!(code, right, "{app}, {name}: {text}");
            // The first requests give the identities, and the last ones the state at the time limit.
            let range = [
                0..requests.min(12 * nodes.len()),
                requests.saturating_sub(4)..requests,
                0..requests,
            ];
            let planted = (
                random.usize(range[round % 3].clone()),
                random.choice(ERRORS).unwrap(),
            );
            let (code, text, _) = check(app, &nodes, Some(planted)).await;
            wrong.extend(
                (code != right)
                    .then(|| format!("{app}, {name}, {planted:?} of {requests}: {text}")),
            );
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn stale_peers_never_turn_a_failure_into_a_pass() {
    let mut random = Rng::with_seed(1);
    for app in APPS.repeat(rounds().div_ceil(2)) {
        for (name, mut nodes, _) in worlds(app).into_iter().filter(|it| it.2 != 0) {
            // They share the chain of the node, as far as a stale peer can.
            for peer_id in 10..random.usize(11..14) {
                let is_downloading = app == "substrate" || random.bool();
                let may_be_recent = is_downloading && !["ethereum", "cometbft"].contains(&app);
                let top = nodes[0].top.min(if may_be_recent { TOP } else { TOP - 30 })
                    - random.usize(..3);
                nodes.push(Node {
                    top,
                    peer_id,
                    is_downloading,
                    ..nodes[0].clone()
                });
            }
            let (code, text, _) = check(app, &nodes, None).await;
            assert_ne!(code, 0, "{app}, {name}: {text}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_slow_peer_is_heard_and_stale_ones_on_a_dead_branch_refute_nothing() {
    let current = worlds("ethereum").remove(0).1.remove(0);
    let low = Node {
        top: TOP - 4,
        ..current.clone()
    };
    let slow = Node {
        delay: Duration::from_secs(3),
        ..current.clone()
    };
    let dead = Node {
        blocks: blocks(1, 100, 90),
        top: 100,
        ..current.clone()
    };
    for (nodes, reason) in [
        ([&low, &low, &low, &slow], "cannot tell"),
        (
            [&current, &dead, &dead, &current],
            "is stale, on another branch",
        ),
    ] {
        let (code, text, _) = check("ethereum", &nodes.map(Node::clone), None).await;
        assert!(code == 3 && text.contains(reason), "{code}: {text}");
    }
}
