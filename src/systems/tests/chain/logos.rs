//! Logos sources with the answers of nodes of each release.

use axum::{
    Router,
    http::StatusCode,
    response::{IntoResponse as _, Response},
    routing::{any, get, post},
};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use trellis_chain::{
    BlockId, ChainSource as _, Mode, OutputId, Owner, SourceErrorKind, TxId,
    http::{HttpAuth, HttpConfig},
};
use trellis_systems::logos::rpc::LogosSource;

/// An id that ends with `number`, as nodes write it.
fn hex(number: u8) -> String {
    format!("{number:064x}")
}

fn id(number: u8) -> BlockId {
    hex(number).parse().unwrap()
}

async fn source(router: Router) -> LogosSource {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, router).await });
    LogosSource::new(HttpConfig::new(
        "NODE_1",
        url.parse().unwrap(),
        HttpAuth::None,
    ))
    .unwrap()
}

fn answers(value: Value) -> axum::routing::MethodRouter {
    any(async move || value.to_string())
}

/// Block `number` on top of the one before it, with one transaction.
fn block(number: u8, with_id: bool, transaction: Value) -> Value {
    let mut header = json!({"parent_block": hex(number - 1), "slot": 10 * number, "new": {}});
    if with_id {
        header["id"] = hex(number).into();
    }
    json!({"header": header, "transactions": [{"mantle_tx": transaction, "ops_proofs": []}]})
}

/// A node at height 3 whose last final block is block 2. Each release has its own shapes.
async fn node(release: &str) -> LogosSource {
    let chain = json!({"lib": hex(2), "lib_slot": 20, "tip": hex(3), "slot": 30, "height": 3});
    let with = |name: &str, value: Value| {
        let mut chain = chain.clone();
        chain[name] = value;
        chain
    };
    let outputs = json!([{"value": u64::MAX, "pk": "alice"}]);
    let old = json!({"hash": hex(9), "ops": [{"opcode": 0, "payload": {"inscription": "00"}}],
        "ledger_tx": {"inputs": ["note"], "outputs": outputs}});
    let new = json!({"hash": hex(9), "ops": [
        {"opcode": 17, "payload": {"inscription": "00"}},
        {"opcode": 0, "payload": {"inputs": ["note"], "outputs": outputs}},
        {"opcode": 48, "payload": {"pk": "leader"}},
        {"opcode": 19, "payload": {"inputs": ["released"]}}]});
    let is_new = release == "0.3.0";
    let info = match release {
        "0.1.2" => with("mode", "Online".into()),
        "0.2.0" => json!({"cryptarchia_info": chain, "mode": {"Started": "Online"}}),
        _ => json!({"cryptarchia_info": with("state", "Online".into()), "phase": "Following"}),
    };
    let transaction = if is_new { new } else { old };
    let list = [1, 2].map(|number| block(number, is_new, transaction.clone()));
    let one = move |path: &str| -> Response {
        let found = (1..=3).find(|number| path.contains(&hex(*number)));
        match found {
            Some(number) => block(number, is_new, transaction.clone())
                .to_string()
                .into_response(),
            None if is_new => (StatusCode::NOT_FOUND, r#"{"code":404}"#).into_response(),
            None => "null".into_response(),
        }
    };
    let router = Router::new()
        .route("/cryptarchia/info", answers(info))
        .route("/cryptarchia/headers", answers(json!([hex(3), hex(2)])))
        .route("/cryptarchia/blocks", answers(json!(list)))
        .route(
            "/network/info",
            answers(json!({"n_peers": 2, "peer_id": "12D3KooWa"})),
        );
    let router = if is_new {
        let by_id = get(async move |uri: axum::http::Uri| one(uri.path()));
        let chain_id = answers(json!({"chain_id": "testnet"}));
        router
            .route("/cryptarchia/blocks/{id}", by_id)
            .route("/chain/id", chain_id)
    } else {
        router.route("/storage/block", post(async move |body: String| one(&body)))
    };
    source(router).await
}

#[tokio::test]
async fn answers_of_all_releases_are_decoded() {
    for release in ["0.1.2", "0.2.0", "0.3.0"] {
        let node = node(release).await;

        let head = node.head().await.unwrap();
        assert_eq!(
            (head.tip, head.height, head.finalised),
            (id(3), 3, id(2)),
            "{release}"
        );
        assert_eq!(head.mode, Mode::Online);

        // The genesis block is the parent of the first block.
        let identity = node.identity().await.unwrap();
        assert_eq!(identity.genesis, Some(id(0)), "{release}");
        assert_eq!(identity.peer_id.as_deref(), Some("12D3KooWa"));
        assert_eq!(identity.chain_id.is_some(), release == "0.3.0");

        assert_eq!(node.ancestors(id(3), None).await.unwrap(), [id(3), id(2)]);
        let block = node.block(id(3)).await.unwrap().unwrap();
        assert_eq!(
            (block.id, block.parent, block.slot),
            (id(3), Some(id(2)), Some(30))
        );
        let transaction = &block.transactions.unwrap()[0];
        assert_eq!(transaction.id, hex(9).parse::<TxId>().unwrap());
        assert_eq!(transaction.inputs, [OutputId::from("note")]);
        assert_eq!(transaction.outputs[0].value, u64::MAX);
        assert_eq!(transaction.outputs[0].owner, Owner::from("alice"));
        let rewarded = (release == "0.3.0").then(|| Owner::from("leader"));
        assert_eq!(block.unlisted, Vec::from_iter(rewarded));
        assert_eq!(node.block(id(0)).await.unwrap(), None, "{release}");
        assert_eq!(node.peers().await.unwrap().count, 2);
    }
}

#[tokio::test]
async fn transactions_without_ids_are_unknown() {
    let found = block(2, true, json!({"ops": [], "ledger_tx": {}}));
    let router = Router::new().route("/storage/block", answers(found));
    let block = source(router).await.block(id(2)).await.unwrap().unwrap();
    assert_eq!((block.parent, block.transactions), (Some(id(1)), None));
}

#[tokio::test]
async fn errors_name_the_node_the_call_and_what_to_check() {
    let failing = any(async || (StatusCode::INTERNAL_SERVER_ERROR, "no chain yet"));
    let router = Router::new()
        .route("/cryptarchia/info", answers(json!({"lib": 1})))
        .route("/mempool/view", failing);
    let node = source(router).await;

    let error = node.head().await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "NODE_1: GET /cryptarchia/info: unexpected answer at lib: invalid type: integer `1`, \
         expected a string; check the port and the version of the node"
    );
    let error = node.mempool().await.unwrap_err();
    let expected = "GET /mempool/view: the node answered with error 500: no chain yet";
    assert!(error.to_string().contains(expected), "{error}");
    assert!(error.is_answer());
    let error = node.submit("{}").await.unwrap_err();
    std::assert_matches!(error.kind, SourceErrorKind::Unsupported, "{error}");
}
