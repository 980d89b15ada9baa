//! Nodes: names, operations, configuration, capacity.

use super::*;

#[test]
fn a_node_is_configured_before_it_starts() {
    let late =
        problems("Given a cluster of 2 nodes\nAnd NODE_2 has user config override \"a\" as \"1\"");
    assert!(late.contains("NODE_2 is already in the cluster"), "{late}");
    let never =
        problems("Given NODE_7 has user config override \"a\" as \"1\"\nAnd a cluster of 2 nodes");
    assert!(
        never.contains(r#"there is no node "NODE_7"; known nodes: NODE_1, NODE_2"#),
        "{never}"
    );
    let in_time =
        problems("Given NODE_2 has user config override \"a\" as \"1\"\nAnd a cluster of 2 nodes");
    assert_eq!(in_time, "");
}

#[test]
fn an_unknown_node_lists_the_known_ones() {
    insta::assert_snapshot!(problems("Given a cluster of 2 nodes\nWhen I kill node \"NODE_4\""), @r#"
     × there is no node "NODE_4"; known nodes: NODE_1, NODE_2
      ╭─[features/a.feature:5:5]
    4 │     Given a cluster of 2 nodes
    5 │     When I kill node "NODE_4"
      ·     ────────────┬────────────
      ·                 ╰── in this step
      ╰────
    "#);
}

#[test]
fn a_node_after_quoted_arguments_is_checked() {
    let text = problems("Given a cluster of 1 node\nThen key \"a\" reads 'b' on NODE_7");
    assert!(
        text.contains("there is no node \"NODE_7\"; known nodes: NODE_1"),
        "{text}"
    );
}

#[test]
fn a_lifecycle_step_on_a_borrowed_node_is_refused_as_at_run_time() {
    let steps =
        "Given external nodes:\n  | node | url |\n  | PUB | http://10.0.0.9:1 |\nWhen I stop PUB";
    insta::assert_snapshot!(problems(steps), @r"
     × refused to stop PUB: it is borrowed (external (features/a.feature:3: S, line 4)), and borrowed nodes are only queried and submitted to; it would need an opt-in for lifecycle that names PUB in the feature
      ╭─[features/a.feature:7:5]
    6 │       | PUB | http://10.0.0.9:1 |
    7 │     When I stop PUB
      ·     ───────┬───────
      ·            ╰── in this step
      ╰────
    ");
}

#[test]
fn unsupported_operations_are_refused() {
    let text = problems(
        "Given the application is \"frail\"\nAnd a cluster of 1 node\nWhen I pause NODE_1\nAnd I pause the leader\nAnd I stop NODE_1",
    );
    assert!(
        text.contains("cannot pause NODE_1: it would need the capability pause"),
        "{text}"
    );
    assert!(
        text.contains("cannot pause the leader: it would need the capability pause"),
        "{text}"
    );
    assert!(!text.contains("cannot stop"), "{text}");
}

#[test]
fn the_node_budget_counts_started_nodes_and_not_the_capacity() {
    let starting = |capacity: usize, nodes: usize| {
        let starts: Vec<String> = (1..=nodes)
            .map(|n| format!("When I start NODE_{n}"))
            .collect();
        problems(&format!(
            "Given I have a cluster with capacity of {capacity} nodes\n{}",
            starts.join("\n")
        ))
    };
    assert_eq!([starting(1, 5), starting(9, 2)], ["", ""]);
    let text = starting(5, 7);
    assert!(text.contains("the scenario has 7 nodes"), "{text}");
    let text = problems("Given a cluster of 6 nodes");
    assert!(
        text.contains("the scenario has 6 nodes, and at most 5 may run at one time"),
        "{text}"
    );
}

#[test]
fn node_names_are_unique() {
    let text = problems(
        "Given external nodes:\n  | node | url |\n  | A | http://10.0.0.9:1 |\n  | A | http://10.0.0.9:2 |",
    );
    assert!(
        text.contains("A is listed twice with an endpoint http; node names are unique"),
        "{text}"
    );
    let text = problems(
        "Given external nodes:\n  | node | url |\n  | NODE_2 | http://10.0.0.9:1 |\n  And a cluster of 3 nodes",
    );
    assert!(
        text.contains("two nodes of the scenario are called NODE_2"),
        "{text}"
    );
}

#[test]
fn a_stopped_cluster_can_be_replaced() {
    let steps = |stop: &str| {
        format!(
            "Given a cluster of 3 nodes\n{stop}\nAnd I have a cluster with capacity of 1 nodes\nAnd I start NODE_1\nThen NODE_1 is running"
        )
    };
    assert_eq!(problems(&steps("When I stop all nodes")), "");
    let by_role = "When I stop NODE_1\nAnd I stop NODE_2\nAnd I stop the leader";
    assert_eq!(problems(&steps(by_role)), "");
    let patched =
        "When I stop all nodes\nAnd I restart NODE_1 with user config override \"a\" as \"1\"";
    assert!(problems(&steps(patched)).contains("already running"));
    let text = problems(&steps("When I stop NODE_1"));
    assert!(
        text.contains("stop all its nodes before another one is declared"),
        "{text}"
    );
}
