//! Bitcoin sources with the answers of newer nodes, Core 29 and Knots 29, which differ from those
//! of the litecoind in `tests/end_to_end/litecoin.rs`.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use axum::{Router, http::StatusCode, routing::post};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio::{
    net::TcpListener,
    sync::{
        Semaphore,
        mpsc::{UnboundedSender, unbounded_channel},
    },
};
use trellis_chain::{
    Block, BlockId, ChainSource as _, Entry, Mode, OutputId, Owner,
    http::{HttpAuth, HttpConfig},
};
use trellis_systems::bitcoin::rpc::{BitcoinSource, code};

fn hex(number: u8) -> String {
    format!("{number:02x}").repeat(32)
}

fn id(number: u8) -> BlockId {
    hex(number).parse().unwrap()
}

/// A node at height 1 that downloads a longer chain, and that has the header of a stale block.
fn result(method: &str, about: &Value) -> Result<Value, i64> {
    let header = |hash: u8, confirmations: i64| {
        json!({"hash": hex(hash), "confirmations": confirmations, "height": 1, "new": {},
            "previousblockhash": hex(0)})
    };
    let found = |number: u8| *about == json!(hex(number));
    Ok(match method {
        "getblockchaininfo" => json!({"chain": "regtest", "blocks": 1, "headers": 1110,
            "bestblockhash": hex(1), "warnings": ["a test build"]}),
        "getnetworkinfo" => json!({"protocolversion": 70016, "subversion": "/Knots:29/"}),
        "getblockhash" if *about == json!(0) => json!(hex(0)),
        "getblockhash" if *about == json!(1) => json!(hex(1)),
        "getblockhash" => return Err(code::INVALID_PARAMETER),
        "getblockheader" if found(1) => header(1, 1),
        "getblockheader" if found(5) => header(5, -1),
        "getblock" if found(1) => {
            let mut block = header(1, 1);
            let script = json!({"hex": "0014", "address": "bcrt1qbob"});
            block["tx"] = json!([
                {"txid": hex(8), "vin": [{"coinbase": "01"}],
                    "vout": [{"value": 50.5, "n": 0, "scriptPubKey": {"hex": "6a24"}}]},
                {"txid": hex(9), "vin": [{"txid": hex(8), "vout": 0}],
                    "vout": [{"value": 0.25, "n": 0, "scriptPubKey": script}]}]);
            block
        }
        "getblock" if found(5) => return Err(code::MISC),
        _ => return Err(code::NOT_FOUND),
    })
}

fn reply(call: &Value) -> Value {
    let id = &call["id"];
    match result(call["method"].as_str().unwrap(), &call["params"][0]) {
        Ok(result) => json!({"jsonrpc": "2.0", "result": result, "id": id}),
        Err(code) => json!({"jsonrpc": "2.0", "error": {"code": code, "message": ""}, "id": id}),
    }
}

async fn source(answer: fn(&Value) -> (StatusCode, String)) -> BitcoinSource {
    BitcoinSource::new(serve(answer).await).unwrap()
}

async fn serve(answer: fn(&Value) -> (StatusCode, String)) -> HttpConfig {
    let answer = post(async move |body: String| answer(&serde_json::from_str(&body).unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, Router::new().route("/", answer)).await });
    HttpConfig::new("KNOTS", url.parse().unwrap(), HttpAuth::None)
}

async fn knots() -> BitcoinSource {
    source(|request| {
        // The answers of a batch may come in any order.
        let replies = match request.as_array() {
            Some(calls) => calls.iter().rev().map(reply).collect(),
            None => reply(request),
        };
        (StatusCode::OK, replies.to_string())
    })
    .await
}

#[tokio::test]
async fn answers_of_newer_nodes_are_decoded() {
    let node = knots().await;

    let identity = node.identity().await.unwrap();
    assert_eq!(identity.genesis, Some(id(0)));
    assert_eq!(identity.protocol.as_deref(), Some("70016 /Knots:29/"));
    let head = node.head().await.unwrap();
    assert_eq!((head.tip, head.height, head.finalised), (id(1), 1, id(0)));
    assert_eq!(head.mode, Mode::Bootstrapping, "it has 1 block of 1110");

    let block = node.block(id(1)).await.unwrap().unwrap();
    let [coinbase, payment] = &block.transactions.as_deref().unwrap() else {
        panic!("{block:?}");
    };
    assert_eq!(
        (coinbase.inputs.len(), coinbase.outputs[0].value),
        (0, 5_050_000_000)
    );
    assert_eq!(coinbase.outputs[0].owner, Owner::from("script:6a24"));
    assert_eq!(payment.inputs, [OutputId::from(format!("{}:0", hex(8)))]);
    assert_eq!(payment.outputs[0].owner, Owner::from("bcrt1qbob"));
}

#[tokio::test]
async fn a_stale_block_has_ancestors_and_no_body() {
    let node = knots().await;
    assert_eq!(node.ancestors(id(5), None).await.unwrap(), [id(5), id(0)]);
    assert_eq!(node.block(id(5)).await.unwrap(), None);
    assert_eq!(node.ancestors(id(7), None).await.unwrap(), []);
    assert_eq!(node.block(id(7)).await.unwrap(), None);
}

#[tokio::test]
async fn a_call_waits_for_room_in_the_queue_of_the_node() {
    static CALLS: AtomicU32 = AtomicU32::new(0);
    let full_at_first = |call: &Value| match CALLS.fetch_add(1, Ordering::Relaxed) {
        0..3 => (
            StatusCode::INTERNAL_SERVER_ERROR,
            "Work queue depth exceeded".into(),
        ),
        _ => (StatusCode::OK, reply(call).to_string()),
    };
    let head = source(full_at_first).await.head().await.unwrap();
    assert_eq!(head.height, 1);
}

#[tokio::test]
async fn the_error_of_a_busy_node_is_shown() {
    let busy = |_: &Value| {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            "Work queue depth exceeded".into(),
        )
    };
    let mut config = serve(busy).await;
    config.within = Duration::from_secs(2);
    let node = BitcoinSource::new(config).unwrap();
    let error = node.head().await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "KNOTS: getblockchaininfo: the node answered with error 503: Work queue depth exceeded; \
         the node or its gateway is down or busy"
    );
}

/// A node whose blocks have 3,000 transactions each. It answers a `getblock` when the test permits it.
async fn main_network(permits: Arc<Semaphore>, asked: UnboundedSender<u64>) -> BitcoinSource {
    let answer = async move |body: String| {
        let request: Value = serde_json::from_str(&body).unwrap();
        let calls = request.as_array().cloned().unwrap_or(vec![request.clone()]);
        let mut replies = Vec::new();
        for call in calls {
            let about = &call["params"][0];
            let of_id = || u64::from_str_radix(&about.as_str().unwrap()[..2], 16).unwrap();
            let height = about.as_u64().unwrap_or_else(of_id);
            let number = u8::try_from(height).unwrap();
            let block = json!({"hash": hex(number), "previousblockhash": hex(number - 1),
                "height": height, "confirmations": 1, "nTx": 3_000, "tx": []});
            if call["method"] == "getblock" {
                asked.send(height).unwrap();
                permits.acquire().await.unwrap().forget();
            }
            let result = if about.is_u64() {
                &block["hash"]
            } else {
                &block
            };
            replies.push(json!({"id": call["id"], "result": result}));
        }
        let replies = Value::from(replies);
        if request.is_array() {
            &replies
        } else {
            &replies[0]
        }
        .to_string()
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, Router::new().route("/", post(answer))).await });
    BitcoinSource::new(HttpConfig::new(
        "MAIN",
        url.parse().unwrap(),
        HttpAuth::None,
    ))
    .unwrap()
}

#[tokio::test]
async fn full_blocks_are_fetched_one_at_a_time_and_outlast_the_deadline_of_a_caller() {
    let (permits, (sender, mut asked)) = (Arc::new(Semaphore::new(0)), unbounded_channel());
    let node = main_network(Arc::clone(&permits), sender).await;
    let genesis = Entry {
        height: 0,
        block: Block::header(id(0), None),
    };

    tokio::select! {
        _ = node.blocks_after(&genesis) => panic!("the node has not answered yet"),
        first = asked.recv() => assert_eq!(first, Some(1)),
    }
    permits.add_permits(1);
    let batch = node.blocks_after(&genesis).await.unwrap();
    assert_eq!(batch.iter().map(|it| it.id).collect::<Vec<_>>(), [id(1)]);
    assert!(asked.is_empty(), "the first request was continued");

    let answer_each = async {
        for _ in 0..16 {
            asked.recv().await.unwrap();
            // A round trip, in which the other requests would arrive.
            node.ancestors(id(1), None).await.unwrap();
            assert!(asked.is_empty(), "two blocks are requested at once");
            permits.add_permits(1);
        }
    };
    let blocks = try_join_all((2..18).map(|number| node.block(id(number))));
    let (blocks, ()) = tokio::join!(blocks, answer_each);
    assert_eq!(blocks.unwrap().iter().flatten().count(), 16);
}
