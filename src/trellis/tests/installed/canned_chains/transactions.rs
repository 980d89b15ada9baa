//! Transactions that a feature names by their ids, on chains that only a table describes.

use super::*;

/// The hashes of the transaction with the bytes `ff 00`.
const SHA256: &str = "ea5dbf9596d187e9500f23e9a680109475341cf4e81f7e043f7d97152c10772f";
const BLAKE2B: &str = "ea5db7f864698e80deb2072a40d397fb619eec16c5525f253e38d89594f3ebe2";
/// The only transaction in the mempool.
const PENDING: &str = "cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd";
const INCLUDED: &str = "is included on NODE_1 in 3 seconds";
const ABSENT: &str = "is not included in 1 second";
const FINAL: &str = "is finalized on NODE_1 in 60 seconds";

/// A table whose `block` gives `more` keys.
fn table(more: &str) -> String {
    format!(
        "image = 'none'
        ports.http = 80
        [chain]
        finalized = 1
        head = 'GET /head | .id'
        block = 'GET /blocks/{{{{ id }}}} | {{parent, height{more}}}'"
    )
}

/// A node with one transaction, in block 2. It serves that block in the forms of the shipped tables too.
fn node(top: u64) -> String {
    let chain = Chain::up_to(top);
    serve(move |path, call| {
        let id = call["params"][0]
            .as_str()
            .or(path.rsplit(['/', '=']).next());
        let Some(height) = id.and_then(|it| chain.height(it)) else {
            return json!({"id": chain.id(top), "pending": [PENDING]});
        };
        let listed = |it: &'static str| Vec::from_iter((height == 2).then_some(it));
        let block = json!({"data": {"txs": listed("/wA=")}, "extrinsics": listed("0xff00")});
        json!({"parent": height.checked_sub(1).map(|it| chain.id(it)), "height": height,
            "hashes": listed(SHA256), "witnesses": listed(BLAKE2B), "result": {"block": block}})
    })
}

/// Checks a claim about the transaction whose id a command prints.
#[track_caller]
fn assert_claim(file: &str, top: u64, id: &str, claim: &str, code: i32, parts: &[&str]) {
    let steps = format!(
        r#"{}
        And I run "echo {id}" on NODE_1
        And I record / of the answer as transaction "sent"
        Then transaction "sent" {claim}"#,
        external("mine", &node(top))
    );
    assert_steps(&with_file(file), &steps, code, parts);
}

#[test]
fn a_transaction_from_before_the_observation_is_found_in_any_case_and_with_a_prefix() {
    let file = table(", transactions: .hashes");
    let id = format!("0x{}", SHA256.to_uppercase());
    assert_claim(&file, 140, &id, FINAL, 0, &[]);
    assert_claim(
        &file,
        140,
        &id,
        ABSENT,
        1,
        &["(height 2)", "kind: violation"],
    );
}

#[test]
fn a_transaction_that_no_block_has_is_absent_only_if_a_node_knows_it() {
    let file = table(", transactions: .hashes");
    let with_mempool = format!("{file}\nmempool = 'GET /head | .pending'");
    assert_claim(&with_mempool, 140, PENDING, ABSENT, 0, &[]);
    let mistyped = PENDING.replacen('c', "e", 1);
    let not_pending = "is not pending in mempool of all nodes in 5 seconds";
    let unknown = ["that id may be wrong", "kind: inconclusive"];
    assert_claim(&with_mempool, 3, &mistyped, ABSENT, 1, &unknown);
    assert_claim(&with_mempool, 3, &mistyped, not_pending, 1, &unknown);
    assert_claim(&file, 3, PENDING, ABSENT, 1, &unknown);
    assert_claim(
        &file,
        3,
        PENDING,
        INCLUDED,
        1,
        &["in no block", "kind: violation"],
    );
}

#[test]
fn the_shipped_tables_compute_the_ids_of_whole_transactions() {
    for (shipped, id) in [
        (
            include_str!("../../../../systems/apps/cometbft.toml"),
            SHA256,
        ),
        (
            include_str!("../../../../systems/apps/substrate.toml"),
            BLAKE2B,
        ),
    ] {
        let request = shipped
            .lines()
            .find(|it| it.starts_with("transactions ="))
            .unwrap();
        assert_claim(&format!("{}\n{request}", table("")), 3, id, FINAL, 0, &[]);
    }
}

#[test]
fn an_id_in_another_form_proves_no_absence() {
    let file = table(", transactions: .hashes");
    let reversed: String = (0..32).rev().map(|at| &SHA256[2 * at..][..2]).collect();
    for (id, expected) in [
        (&*reversed, "in reverse order"),
        (BLAKE2B, "not in its list of transactions"),
        (&Chain::up_to(3).id(2), "that is the id of block"),
        (&SHA256[..60], "does not look like the id of a block"),
    ] {
        assert_claim(&file, 3, id, ABSENT, 1, &[expected, "kind: inconclusive"]);
    }
    assert_claim(
        &file,
        3,
        "not found",
        ABSENT,
        1,
        &["is not a transaction id", "kind: mistake"],
    );
}

#[test]
fn a_table_that_does_not_show_transactions_gives_no_verdict() {
    assert_claim(
        &table(""),
        3,
        SHA256,
        ABSENT,
        2,
        &["does not list the transactions"],
    );
    let misspelt = table(", transactions: .hashez");
    let emptied = table(", transactions: (.hashez // [])");
    let requested = table("") + "\ntransactions = 'GET /blocks/{{ id }} | .hashez // []'";
    for (file, claim, expected) in [
        (
            &misspelt,
            "is not included for 0 blocks in 2 seconds",
            "it lists no transactions",
        ),
        (&misspelt, INCLUDED, "it lists no transactions"),
        (&emptied, ABSENT, "not in its list of transactions"),
        (&requested, INCLUDED, "have not been read"),
    ] {
        assert_claim(file, 3, SHA256, claim, 1, &[expected, "kind: inconclusive"]);
    }
}

#[test]
fn a_long_chain_whose_blocks_all_seem_empty_gives_no_verdict() {
    let emptied = table(", transactions: (.hashez // [])");
    let parts = ["no block has listed any transaction", "kind: inconclusive"];
    assert_claim(&emptied, 300, SHA256, ABSENT, 1, &parts);
}
