//! The rehearsal and the client against the answers of a real Logos node.
//!
//! `TRELLIS_TEST_LOGOS_RECORDED` names a folder with `answers.jsonl`: one line for each request, with `about`, `method`, `path`, `status` and `body`.

mod rehearsal;

use std::{env, fs, path::Path};

use axum::http::{StatusCode, Uri};
use serde_json::Value;
use trellis_chain::{
    BlockId, ChainSource as _, Mode,
    http::{HttpAuth, HttpConfig},
};
use trellis_systems::logos::rpc::LogosSource;

fn recording() -> Option<Vec<Value>> {
    let folder = env::var_os("TRELLIS_TEST_LOGOS_RECORDED")?;
    let text = fs::read_to_string(Path::new(&folder).join("answers.jsonl")).unwrap();
    Some(
        text.lines()
            .map(|it| serde_json::from_str(it).unwrap())
            .collect(),
    )
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// A client that gets the answers of the situation `about`, and those of others for the remaining paths.
async fn replayed(recording: &[Value], about: &str) -> LogosSource {
    let mut answers = recording.to_vec();
    answers.sort_by_key(|it| it["about"] != about);
    let router = axum::Router::new().fallback(move |uri: Uri| async move {
        let path = uri.to_string();
        let is_all_slots = |it: &Value| path.contains("slot_from") && it["about"] == "all slots";
        let found = answers
            .iter()
            .find(|it| it["path"] == path || is_all_slots(it));
        let found = found.unwrap_or_else(|| panic!("{path} is not recorded"));
        (
            found["status"].to_string().parse::<StatusCode>().unwrap(),
            text(&found["body"]).to_owned(),
        )
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, router).await });
    LogosSource::new(HttpConfig::new(
        "node",
        url.parse().unwrap(),
        HttpAuth::None,
    ))
    .unwrap()
}

#[tokio::test]
#[ignore = "set TRELLIS_TEST_LOGOS_RECORDED to a folder with the recording of a Logos node, and pass --ignored"]
async fn the_client_reads_each_recorded_answer_of_its_routes() {
    let all = recording().unwrap();
    let (mut read, mut genesis) = (0, None);
    for it in all
        .iter()
        .filter(|it| it["status"].is_u64() && it["status"] != 400)
    {
        let source = replayed(&all, text(&it["about"])).await;
        let body: Value = serde_json::from_str(text(&it["body"])).unwrap_or_default();
        let (length, is_good) = (
            body.as_array().map(Vec::len),
            it["status"].as_u64() < Some(300),
        );
        let id = |text: &str| text.parse::<BlockId>().unwrap();
        let parts: Vec<&str> = text(&it["path"]).split(['/', '?', '=', '&']).collect();
        match parts[1..] {
            ["cryptarchia", "info"] => {
                let (head, info) = (source.head().await.unwrap(), &body["cryptarchia_info"]);
                assert_eq!(
                    [head.tip, head.finalised],
                    ["tip", "lib"].map(|key| id(text(&info[key])))
                );
                let mode = match text(&body["phase"]) {
                    "AwaitingGenesisTime" => Mode::Waiting,
                    "Following" => Mode::Online,
                    _ => Mode::Bootstrapping,
                };
                assert_eq!(head.mode, mode);
                assert_eq!(
                    source.identity().await.unwrap().genesis,
                    Some(*genesis.get_or_insert(head.tip))
                );
            }
            ["cryptarchia", "headers", "from", from, ref to @ ..] => {
                assert_eq!(
                    source
                        .ancestors(id(from), to.last().copied().map(id))
                        .await
                        .ok()
                        .map(|it| it.len()),
                    length
                );
            }
            ["cryptarchia", "blocks", block] => {
                let block = source.block(id(block)).await.unwrap();
                assert_eq!(
                    block.map(|it| it.transactions.unwrap().len()),
                    body["transactions"].as_array().map(Vec::len)
                );
            }
            ["wallet", key, "balance", "tip", tip] => {
                let notes = source.outputs(&key.into(), id(tip)).await.ok();
                assert_eq!(
                    notes.map(|it| it.iter().map(|it| it.1).sum()),
                    body["balance"].as_u64()
                );
            }
            ["wallet", "transactions", _] => {
                assert_eq!(
                    source
                        .transfer(&[], &"".into(), 1)
                        .await
                        .ok()
                        .map(|it| it.to_string())
                        .as_deref(),
                    body["hash"].as_str()
                );
            }
            ["mempool", "view"] => assert_eq!(Some(source.mempool().await.unwrap().len()), length),
            ["mempool", "add", _] => assert_eq!(source.submit("{}").await.is_ok(), is_good),
            ["network", "info"] => assert_eq!(source.peers().await.unwrap().count, body["n_peers"]),
            ["network", "dial_peer"] => assert_eq!(source.connect("").await.is_ok(), is_good),
            ["time", "info"] => assert_eq!(
                source.genesis_time_unix_ms().await.unwrap(),
                body["genesis_time_unix_ms"].as_u64()
            ),
            _ => continue,
        }
        read += 1;
    }
    assert!(read >= 50, "{read}");
}
