//! `[chain]` tables and `sync-check` against servers with prepared answers, for nodes that cannot be installed.

mod ages;
mod files;
mod transactions;

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::{Duration, Instant, UNIX_EPOCH},
};

use serde_json::{Value, json};
use test_support::trellis_command::{Printed, TrellisCommand};

use super::{assert_steps, trellis, with_file};

/// A chain with slots, which does not grow, and has no optional request.
const SLOTS: &str = "image = 'none'
    ports.http = 80
    [chain]
    steady = false
    head = 'GET /headers/head | .root'
    block = 'GET /headers/{{ id }} | {parent, slot}'";

/// Substrate gives no times, so a steady chain would have to grow.
fn idle_substrate() -> String {
    include_str!("../../../systems/apps/substrate.toml")
        .replace("\n[chain]\n", "\n[chain]\nsteady = false\n")
}

/// Serves JSON on the loopback, by the path and the body of each request. `null` is status 404.
fn serve(answer: impl Fn(&str, &Value) -> Value + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let exchange = move |mut stream: TcpStream| -> io::Result<()> {
        let mut reader = BufReader::new(&stream);
        let lines = reader.by_ref().lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        let length = head
            .iter()
            .find_map(|it| it.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |it| it.parse().unwrap())];
        reader.read_exact(&mut body)?;
        let path = head.first().and_then(|line| line.split(' ').nth(1));
        let call = serde_json::from_slice(&body).unwrap_or_default();
        let (status, body) = match answer(path.unwrap_or_default(), &call) {
            Value::Null => (404, String::new()),
            answer => (200, answer.to_string()),
        };
        let length = body.len();
        let head = format!("HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {length}");
        stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())
    };
    thread::spawn(move || listener.incoming().flatten().map(exchange).for_each(drop));
    url
}

fn peer_id() -> String {
    static NODES: AtomicU64 = AtomicU64::new(0);
    format!("node-{}", NODES.fetch_add(1, Relaxed))
}

/// The blocks up to `top`. Those above `fork` are on a branch of their own.
#[derive(Clone, Copy)]
struct Chain {
    top: u64,
    fork: u64,
}

impl Chain {
    fn up_to(top: u64) -> Self {
        Self { top, fork: 999 }
    }

    fn id(self, height: u64) -> String {
        let branch = if height > self.fork { "bb" } else { "aa" };
        format!("{branch}{height:062x}")
    }

    fn height(self, id: &str) -> Option<u64> {
        let id = id.trim_start_matches("0x");
        let height = u64::from_str_radix(id.get(2..)?, 16).ok()?;
        (height <= self.top && self.id(height) == id).then_some(height)
    }

    /// Decimal strings, ids in upper case, and no block 0.
    fn cometbft(self) -> String {
        let node = peer_id();
        let id = move |height| match height {
            0 => String::new(),
            height => self.id(height).to_uppercase(),
        };
        serve(move |path, _| {
            let height = match path.split_once('=').unwrap_or((path, "")) {
                ("/status", _) => {
                    return json!({"result": {"node_info": {"id": node}, "sync_info": {
                        "latest_block_hash": id(self.top), "catching_up": false,
                        "latest_block_height": self.top.to_string()}}});
                }
                ("/net_info", _) => return json!({"result": {"n_peers": "3"}}),
                ("/commit?height", height) => height.parse().ok(),
                ("/header_by_hash?hash", id) => self.height(id),
                _ => return Value::Null,
            };
            let Some(height) = height.filter(|it| (1..=self.top).contains(it)) else {
                return json!({"result": {"header": null}});
            };
            if path.starts_with("/commit") {
                let commit = json!({"block_id": {"hash": id(height)}});
                return json!({"result": {"signed_header": {"commit": commit}}});
            }
            json!({"result": {"header": {"time": UNIX_EPOCH.elapsed().unwrap().as_secs(),
                "height": height.to_string(), "last_block_id": {"hash": id(height - 1)}}}})
        })
    }

    /// Hexadecimal numbers, and ids with `0x`.
    fn substrate(self) -> String {
        self.substrate_with_gaps(Duration::ZERO)
    }

    /// The same behind a gateway that refuses a request within `gap` of the last one, with the status 200.
    fn substrate_with_gaps(self, gap: Duration) -> String {
        let (node, last) = (peer_id(), Mutex::new(None::<Instant>));
        let id = move |height| format!("0x{}", self.id(height));
        serve(move |_, call| {
            let last = last.lock().unwrap().replace(Instant::now());
            if last.is_some_and(|last| last.elapsed() < gap) {
                return json!({"error": {"code": -32005, "message": "limit exceeded"}});
            }
            let about = &call["params"][0];
            let result = match call["method"].as_str().unwrap_or_default() {
                "system_health" => json!({"peers": 3, "isSyncing": false}),
                "system_localPeerId" => json!(node),
                "chain_getFinalizedHead" => json!(id(self.top - 2)),
                "chain_getBlockHash" => json!(id(about.as_u64().unwrap_or(self.top))),
                "chain_getHeader" => json!(self.height(about.as_str().unwrap()).map(|height| {
                    let parent = height.checked_sub(1).map_or(format!("0x{:064}", 0), id);
                    json!({"number": format!("{height:#x}"), "parentHash": parent})
                })),
                _ => return json!({"error": {"code": -32601, "message": "Method not found"}}),
            };
            json!({"jsonrpc": "2.0", "id": 1, "result": result})
        })
    }

    /// A block in every third slot.
    fn with_slots(self) -> String {
        serve(move |path, _| self.header(path))
    }

    fn header(self, path: &str) -> Value {
        match path.trim_start_matches("/headers/") {
            "head" => json!({"root": self.id(self.top)}),
            id => json!(self.height(id).map(|height| {
                let parent = height.checked_sub(1).map(|below| self.id(below));
                json!({"slot": (3 * height).to_string(), "parent": parent})
            })),
        }
    }

    fn bitcoin(self, call: &Value) -> Value {
        if let Some(calls) = call.as_array() {
            return calls.iter().map(|call| self.bitcoin(call)).collect();
        }
        let about = &call["params"][0];
        let result = match call["method"].as_str().unwrap_or_default() {
            "getblockchaininfo" => Some(json!({"chain": "regtest", "blocks": self.top,
                "headers": self.top, "bestblockhash": self.id(self.top)})),
            "getnetworkinfo" => Some(json!({"protocolversion": 1, "subversion": ""})),
            "getblockhash" => about.as_u64().filter(|it| *it <= self.top).map(|it| json!(self.id(it))),
            "getblockheader" if call["params"][1] == false => None,
            "getblockheader" => self.height(about.as_str().unwrap()).map(|height| {
                json!({"height": height, "confirmations": 1, "previousblockhash": self.id(height - 1)})
            }),
            _ => return Value::Null,
        };
        let error = result.is_none().then(|| json!({"code": -5}));
        json!({"id": call["id"], "result": result, "error": error})
    }
}

fn arguments<'a>(options: &'a str, local: &'a str, peers: &'a [String]) -> Vec<&'a str> {
    let mut arguments = vec!["sync-check", "--local", local, "--public"];
    arguments.extend(peers.iter().map(String::as_str).chain(options.split(' ')));
    arguments
}

fn check(trellis: &TrellisCommand, options: &str, local: &str, peers: &[String]) -> Printed {
    trellis.call(&arguments(options, local, peers))
}

/// The steps that make the node at `url` the only node.
fn external(app: &str, url: &str) -> String {
    format!(
        "Given the application is \"{app}\"\nAnd external nodes:\n| node | url |\n| NODE_1 | {url} |\nWhen the nodes are ready"
    )
}

#[test]
fn each_notation_of_blocks_gives_the_same_verdicts_of_sync_check() {
    let trellis = with_file(SLOTS);
    trellis.write("apps/idle.toml", &idle_substrate());
    let kinds = [
        // It is steady, and its stand-in never grows.
        (
            "cometbft --lag 2 --stall-after 10m",
            Chain::cometbft as fn(Chain) -> String,
        ),
        ("idle", Chain::substrate),
        ("apps/mine.toml", Chain::with_slots),
    ];
    for (app, serve) in kinds {
        let peers = [150; 3].map(Chain::up_to).map(serve);
        let options = format!("--app {app} --json --every-ms 50");
        let synced = check(&trellis, &options, &serve(Chain::up_to(149)), &peers);
        synced.assert(0, &["synced, 1 behind"]);
        let forked = Chain {
            top: 151,
            fork: 147,
        };
        for (local, part) in [
            (Chain::up_to(140), "10 blocks behind"),
            (forked, "4 blocks above"),
        ] {
            let local = serve(local);
            trellis
                .start(&arguments(&options, &local, &peers))
                .wait_for(part);
        }
    }
}

#[test]
fn peers_that_limit_the_rate_by_an_error_of_json_rpc_get_slower_requests() {
    let chain = Chain::up_to(150);
    let peers = [(); 3].map(|()| chain.substrate_with_gaps(Duration::from_millis(220)));
    let options = "--app mine --every-ms 1 --within 1m";
    let printed = check(
        &with_file(&idle_substrate()),
        options,
        &chain.substrate(),
        &peers,
    );
    printed.assert(0, &["all nodes follow the chain"]);
}

#[test]
fn the_shipped_tables_give_heights_final_blocks_and_peers() {
    let chain = Chain::up_to(20);
    for (app, url, last) in [
        ("cometbft", chain.cometbft(), 20),
        ("substrate", chain.substrate(), 18),
    ] {
        let steps = format!(
            "{}
            Then all nodes share the same LIB at or above height {last} in 30 seconds
            And NODE_1 is exactly at height 20
            And NODE_1 has at least 3 peers within 30 seconds
            And NODE_1 has its LIB at or above height 21",
            external(app, &url)
        );
        assert_steps(
            &trellis(),
            &steps,
            1,
            &[&format!("(height {last}), below height 21")],
        );
    }
}

#[test]
fn slots_are_counted_as_heights_and_nothing_is_final_without_an_entry_for_it() {
    let steps = format!(
        "{}
        Then all nodes have at least 20 blocks and converged to within 0 blocks in 30 seconds
        And NODE_1 is exactly at height 20
        And NODE_1 is exactly at height 60",
        external("mine", &Chain::up_to(20).with_slots())
    );
    assert_steps(
        &with_file(SLOTS),
        &steps,
        1,
        &["(height 20), nothing final"],
    );
}

#[test]
fn an_option_that_a_file_cannot_apply_is_refused() {
    let steps = "Given the application is \"mine\"
        And the cluster uses cryptarchia security parameter 5
        And a cluster of 1 node";
    let trellis = with_file(&SLOTS.replace(
        "image = 'none'",
        "program = 'true'\nargs = ['{{ node.http.port }}']",
    ));
    trellis.write_scenario(steps);
    let printed = trellis.call(&["test"]);
    assert_ne!(printed.code, Some(0));
    printed.assert(
        printed.code.unwrap(),
        &["does not support a security parameter"],
    );
}

#[test]
fn several_nodes_behind_one_address_are_not_a_fork() {
    let top = Arc::new(AtomicU64::new(150));
    let peers = [1, 2, 3].map(|seed| {
        let (top, random) = (Arc::clone(&top), Mutex::new(fastrand::Rng::with_seed(seed)));
        serve(move |_, call| {
            let behind = 4 * random.lock().unwrap().u64(..2);
            Chain::up_to(top.load(Relaxed) - behind).bitcoin(call)
        })
    });
    // The chain grows with each look.
    let local = serve(move |_, call| {
        top.fetch_add((call["method"] == "getblockchaininfo").into(), Relaxed);
        Chain::up_to(120).bitcoin(call)
    });
    let trellis = trellis();
    let options = "--wire bitcoin --json --every-ms 1";
    let mut check = trellis.start(&arguments(options, &local, &peers));
    check.wait_for(r#""look":40,"#);
    check.signal("INT");
    let (_, output) = check.wait();
    assert!(output.contains(r#""verdict":"not_yet""#), "{output}");
    for wrong in ["elsewhere", "split", "forked"] {
        assert!(!output.contains(wrong), "{wrong}: {output}");
    }
}

#[test]
fn a_local_node_that_hangs_does_not_hide_the_interface_of_the_peers() {
    let frozen = TcpListener::bind("127.0.0.1:0").unwrap();
    let local = format!("http://{}", frozen.local_addr().unwrap());
    let peer = serve(|_, call| Chain::up_to(5).bitcoin(call));
    let trellis = trellis();
    let mut check = trellis.start(&arguments("--json --answer-within 3s", &local, &[peer]));
    check.wait_for(r#""height":5"#);
    check.signal("INT");
    assert_eq!(check.wait().0, Some(130));
}

#[test]
fn the_wrong_interface_ends_sync_check_with_the_right_one() {
    let bitcoin = || serve(|_, call| Chain::up_to(5).bitcoin(call));
    let substrate = || Chain::up_to(5).substrate();
    for (options, local, peer, advice) in [
        ("--wire logos", bitcoin(), bitcoin(), "use --wire bitcoin"),
        (
            "--app cometbft",
            Chain::up_to(5).cometbft(),
            substrate(),
            "use --app substrate",
        ),
    ] {
        let printed = check(
            &trellis(),
            &format!("{options} --within 1m"),
            &local,
            &[peer],
        );
        printed.assert(2, &[advice]);
    }
}

#[test]
fn an_error_is_no_mode_and_a_retreat_is_no_reorg() {
    let trellis = with_file(&format!(
        "{SLOTS}\nsyncing = 'GET /busy'\npeers = 'GET /busy | length'"
    ));
    let back = "NODE_1 is at height 9 in 20 seconds\nWhen I send GET /back to NODE_1\nThen NODE_1 is exactly at height 6";
    let reorg = "a reorg of at least 3 blocks was seen in 3 seconds";
    for (steps, code, expected) in [
        ("NODE_1 is online in 2 seconds", 1, "kind: inconclusive"),
        (
            "NODE_1 has at least 1 peers within 2 seconds",
            1,
            "kind: inconclusive",
        ),
        (&format!("{back}\nAnd {reorg}"), 1, "without another branch"),
        (
            &format!(
                "{back}\nWhen I send GET /fork to NODE_1\nThen NODE_1 is at height 7 in 20 seconds\nAnd {reorg}"
            ),
            0,
            "1 passed",
        ),
    ] {
        let chain = Mutex::new(Chain::up_to(9));
        let url = serve(move |path, _| {
            let mut chain = chain.lock().unwrap();
            match path {
                "/busy" => return json!({"error": "no disk", "code": 5}),
                "/back" => chain.top = 6,
                "/fork" => *chain = Chain { top: 7, fork: 6 },
                _ => return chain.header(path),
            }
            json!(true)
        });
        assert_steps(
            &trellis,
            &format!("{}\nThen {steps}", external("mine", &url)),
            code,
            &[expected],
        );
    }
}
