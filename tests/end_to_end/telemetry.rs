//! PromQL expectations with a real Prometheus, links to Grafana, and the export to an OTLP receiver.

use std::{fs, sync::mpsc};

use axum::{Router, body::Bytes, extract::Path, routing::post};
use opentelemetry_proto::tonic::collector::{
    metrics::v1::ExportMetricsServiceRequest, trace::v1::ExportTraceServiceRequest,
};
use prost::Message as _;
use serde_json::Value;
use test_support::{
    machine::{has, has_etcd},
    prometheus::Prometheus,
    trellis_command::TrellisCommand,
};

const DASHBOARD: &str = include_str!("../../fixtures/monitoring/grafana/dashboards/trellis.json");

fn etcd_project() -> TrellisCommand {
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    trellis.write(
        "apps/etcd.toml",
        include_str!("../../fixtures/apps/etcd.toml"),
    );
    trellis
}

#[test]
fn a_query_fails_if_a_running_node_is_not_scraped() {
    if !has(&["prometheus", "--version"], "apt-get install prometheus") {
        return;
    }
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    let app = concat!(include_str!("../support/sleeper.toml"), "ready = []");
    trellis.write("apps/sleeper.toml", app);
    let feature = r#"Feature: Metrics
        Scenario: The node serves no metrics
          Given a cluster of 1 node
          When the cluster runs for 25 seconds
          Then the query "errors_total or vector(0)" stays below 1"#;
    trellis.write("features/a.feature", feature);
    let (_server, url) = Prometheus::start(&trellis);
    let settings = format!("[run]\nmetrics_query_url = {url:?}\nscrape_targets = 'targets'");
    trellis.write("trellis.toml", &settings);
    trellis
        .call(&["test"])
        .assert(1, &["NODE_1 was not scraped"]);
}

#[test]
fn queries_are_judged_by_a_prometheus_that_scrapes_the_nodes() {
    if !has_etcd() || !has(&["prometheus", "--version"], "apt-get install prometheus") {
        return;
    }
    let trellis = etcd_project();
    let dashboard: Value = serde_json::from_str(DASHBOARD).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let panels = panels.map(|panel| {
        format!(
            "And the query {} stays below 1000000000000",
            panel["targets"][0]["expr"]
        )
    });
    let (panels, down) = (
        panels.collect::<Vec<_>>().join("\n"),
        r#"the query "1 - up{cluster='$cluster'}""#,
    );
    let feature = format!(
        r#"Feature: Metrics
        Background:
          Given a cluster of 1 node
        Scenario: Every panel has data, and a short breach can be allowed
          Then {down} stays below 2
          {panels}
          When I kill NODE_1
          Then {down} stays below 1 for 10 % of the time
        Scenario: A breach at the last moment
          Then {down} stays below 2
          When I kill NODE_1
          Then {down} stays below 1
        Scenario: A misspelt metric
          Then the query "upp" stays below 1
        Scenario: A syntax error
          Then the query "rate(" stays below 1"#
    );
    trellis.write("features/a.feature", &feature);
    trellis
        .call(&["test"])
        .assert(2, &["set TRELLIS_METRICS_QUERY_URL"]);

    let (_server, url) = Prometheus::start(&trellis);
    trellis.write("trellis.toml", &format!("[run]\nmetrics_query_url = {url:?}\nscrape_targets = 'targets'\ngrafana_url = 'http://qa:secret@grafana.invalid'"));
    let link = "dashboard: http://grafana.invalid/d/trellis?var-cluster=run-";
    trellis.call(&["test"]).assert(
        1,
        &[
            "1 passed, 3 failed",
            "FAILED features/a.feature:12",
            "highest value was 1",
            "has no data",
            "parse error",
            link,
        ],
    );
    assert!(
        fs::read_to_string(trellis.path("target/trellis/latest/junit.xml"))
            .unwrap()
            .contains(link)
    );

    trellis.write("a.toml", "app = 'apps/etcd.toml'\nnodes = 1\nrun_for = '1s'\nexpect = [{ type = 'query', query = 'up', below = 0 }]");
    trellis
        .call(&["run", "a.toml"])
        .assert(1, &["for only 0.0 % of the time", link]);
    assert_eq!(fs::read_dir(trellis.path("targets")).unwrap().count(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_run_is_exported_as_one_trace_with_metrics() {
    if !has_etcd() {
        return;
    }
    let (sender, received) = mpsc::channel();
    let receive =
        async move |Path(signal): Path<String>, body: Bytes| sender.send((signal, body)).unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(
        axum::serve(listener, Router::new().route("/v1/{signal}", post(receive))).into_future(),
    );
    let trellis = etcd_project();
    trellis.write_scenario("Given a cluster of 1 node\nWhen I keep sending GET /health 20 times a second\nAnd the cluster runs for 2 seconds\nAnd I kill NODE_1\nThen NODE_1 is running");
    trellis.write("trellis.toml", &format!("run.otlp_endpoint = {url:?}"));
    trellis.call(&["test"]).assert(1, &["1 failed"]);

    let (mut spans, mut metrics) = (Vec::new(), Vec::new());
    for (signal, body) in received.try_iter() {
        if signal == "traces" {
            let resources = ExportTraceServiceRequest::decode(body)
                .unwrap()
                .resource_spans;
            spans.extend(
                resources
                    .into_iter()
                    .flat_map(|it| it.scope_spans)
                    .flat_map(|it| it.spans),
            );
        } else {
            let resources = ExportMetricsServiceRequest::decode(body)
                .unwrap()
                .resource_metrics;
            metrics.extend(
                resources
                    .into_iter()
                    .flat_map(|it| it.scope_metrics)
                    .flat_map(|it| it.metrics),
            );
        }
    }
    let span = |name: &str| spans.iter().find(|span| span.name == name).expect(name);
    for (child, parent) in [
        ("S", "run"),
        ("boot NODE_1", "S"),
        ("I kill NODE_1", "S"),
        ("kill NODE_1", "I kill NODE_1"),
    ] {
        assert_eq!(span(child).parent_span_id, span(parent).span_id, "{child}");
        assert_eq!(span(child).trace_id, span(parent).trace_id);
        assert!(span(child).start_time_unix_nano < span(child).end_time_unix_nano);
    }
    assert!(
        span("NODE_1 is running")
            .status
            .as_ref()
            .unwrap()
            .message
            .contains("stopped")
    );
    for name in [
        "trellis.scenarios",
        "trellis.operations",
        "trellis.requests.p99_us",
    ] {
        assert!(metrics.iter().any(|metric| metric.name == name), "{name}");
    }

    trellis.write(
        "a.toml",
        "app = 'apps/etcd.toml'\nnodes = 1\nrun_for = '1s'",
    );
    trellis.write(
        "trellis.toml",
        &format!("run.otlp_endpoint = '{url}/secret-key'"),
    );
    let refused = trellis.call(&["run", "a.toml"]);
    refused.assert(1, &["cannot export to the OTLP/HTTP receiver", "404"]);
    assert!(!format!("{refused:?}").contains("secret-key"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_standard_variables_of_opentelemetry_apply() {
    let (sender, received) = mpsc::channel();
    let receive = async move |body: Bytes| sender.send(body).unwrap();
    let routes = Router::new().route("/v1/traces", post(receive));
    let routes = routes.route("/v1/metrics", post(async || ()));
    let routes = routes.route("/tempo/v1/traces", post(async || ()));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, routes).into_future());
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    let app = concat!(include_str!("../support/sleeper.toml"), "ready = []");
    trellis.write("apps/sleeper.toml", app);
    trellis.write_scenario("Given a cluster of 1 node");
    // The names of the services that were exported, and the messages of the run.
    let run = |path: &str, variables: &[(&str, &str)]| {
        let mut test = trellis.command(&["test"]);
        test.env("OTEL_EXPORTER_OTLP_ENDPOINT", format!("{url}{path}"));
        let output = test.envs(variables.iter().copied()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let requests = received.try_iter();
        let spans = requests.flat_map(|it| {
            ExportTraceServiceRequest::decode(it)
                .unwrap()
                .resource_spans
        });
        let attributes = spans.flat_map(|it| it.resource.unwrap().attributes);
        let names: Vec<_> = attributes.filter(|it| it.key == "service.name").collect();
        (
            format!("{names:?}"),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    assert!(run("", &[]).0.contains("\"trellis\""));
    let (names, _) = run("/v1/traces", &[("OTEL_SERVICE_NAME", "nightly")]);
    assert!(names.contains("\"nightly\""), "{names}");
    assert_eq!(run("", &[("OTEL_SDK_DISABLED", "true")]).0, "[]");
    let (_, messages) = run("/wrong", &[]);
    assert!(messages.contains("warning: cannot export"), "{messages}");
    // This receiver takes only traces.
    let (_, messages) = run("/tempo", &[]);
    assert!(messages.contains("/v1/metrics answered 404"), "{messages}");
    let traces = format!("{url}/v1/traces");
    let (names, _) = run("/wrong", &[("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", &traces)]);
    assert!(names.contains("\"trellis\""), "{names}");
    assert_eq!(run("/tempo/v1/traces", &[]).1, "");
}
