//! Wallets, connections and recorded names.

use super::*;

/// A table of nodes with wallets, with these rows.
fn wallet_table(rows: &str) -> String {
    format!(
        "Given the application is \"frail\"\nAnd I start nodes with wallet resources:\n  | node_name | account_index | wallet_name | connected_to |\n{rows}"
    )
}

#[test]
fn an_unknown_wallet_lists_the_known_ones() {
    let rows = "  | NODE_1 | 1 | ALICE | |\n";
    let steps = |wallet: &str| {
        wallet_table(&format!(
            "{rows}Then wallet \"{wallet}\" has 1 or more LGO in 5 seconds"
        ))
    };
    for known in ["ALICE", "NODE_1_WALLET", "NODE_1_WALLET_FUNDING"] {
        assert_eq!(problems(&steps(known)), "");
    }
    let text = problems(&steps("ALICA"));
    assert!(
        text.contains("there is no wallet \"ALICA\"; known wallets: ALICE, NODE_1_WALLET"),
        "{text}"
    );
}

#[test]
fn circular_connections_are_refused() {
    let circle = wallet_table("  | A | | | B |\n  | B | | | A |\n");
    let text = problems(&circle);
    assert!(text.contains("none can start first: A -> B -> A"), "{text}");
    let unknown = problems(&wallet_table("  | A | | | X |\n"));
    assert!(unknown.contains("A lists the peer X"), "{unknown}");
}

#[test]
fn a_recorded_name_is_known_after_its_step() {
    let steps = |record: &str| {
        format!(
            "Given the application is \"frail\"\nAnd a cluster of 1 node\nAnd I record NODE_1 height as \"{record}\"\nThen NODE_1 reaches 2 blocks beyond recorded height \"start\" in 5 seconds"
        )
    };
    assert_eq!(problems(&steps("start")), "");
    let text = problems(&steps("begin"));
    assert!(
        text.contains("unknown recorded height \"start\"; known: begin"),
        "{text}"
    );
}
