//! A Compose project that `docker compose up` starts has a copy that works, or is refused with its line. Skipped without Docker, except in CI.

use std::{fs, process::Command};

use test_support::{
    machine::{has, has_docker},
    trellis_command::{Printed, TrellisCommand},
};

use crate::shop_image;

const GIVEN: &str = r#"Given the cluster of the compose file "compose.yaml""#;

/// A folder with the project `compose`, in which `BASE` stands for the image, and a scenario with `steps`.
fn project(compose: &str, steps: &str) -> Option<TrellisCommand> {
    if !has_docker() {
        return None;
    }
    shop_image::build();
    let trellis = TrellisCommand::new(env!("CARGO_BIN_EXE_trellis-command"));
    // No lookup of a name leaves the project.
    let base = "image: trellis-fixture-debian\n    pull_policy: never\n    dns: 127.0.0.1";
    trellis.write("compose.yaml", &compose.replace("BASE", base));
    trellis.write_scenario(&format!("{GIVEN}\n{steps}"));
    Some(trellis)
}

#[test]
fn services_write_to_shared_copies_of_mounted_folders() {
    let compose = r#"
services:
  writer:
    BASE
    volumes: ["./src:/app:z", /app/modules, "./missing/data:/data", "./note:/note"]
    command: [sh, -c, "echo 1 > /data/x && echo 2 > /note && cat /app/sub/a > /app/sub/b && sleep 100"]
  reader:
    BASE
    ports: ["80"]
    volumes: ["./src/sub:/www:ro", "./ro:/ro:ro"]
    command: [sh, -c, "touch /www/c || touch /ro/c || httpd -f -h /www"]
"#;
    let steps = r#"Then "reader" answers GET /b with 200 within 30 seconds
        When I restart "writer"
        And I send GET /b to "reader"
        Then the answer has /from = "original"
        And "writer" is running"#;
    let Some(trellis) = project(compose, steps) else {
        return;
    };
    trellis.write("src/sub/a", r#"{"from": "original"}"#);
    trellis.write("note", "original");
    trellis.write("ro/a", "");
    trellis.call(&["test"]).assert(0, &["1 passed"]);
    for created in ["missing", "src/modules", "src/sub/b"] {
        assert!(!trellis.path(created).exists(), "{created}");
    }
    let note = fs::read_to_string(trellis.path("note")).unwrap();
    assert_eq!(note, "original");
    trellis.assert_clean();
}

#[test]
fn a_copy_keeps_host_names_the_order_of_ports_and_slow_health_checks() {
    let compose = r#"
name: shop
services:
  db:
    BASE
    container_name: store
    tty: true
    logging: { driver: syslog, options: { syslog-address: "unix:///nonexistent" } }
    healthcheck: { test: [CMD, "true"], interval: 5m }
    volumes: ["scratch:/tmp"]
    command: [sh, -c, "echo reached > /tmp/v; echo up; httpd -f -h /tmp"]
  web:
    BASE
    depends_on: { db: { condition: service_healthy } }
    ports: ["8080", "5005"]
    command: [sh, -c, "mkdir /a; wget -O /a/v http://store/v && httpd -p 8080 -h /a && httpd -p 5005 -h /bin && wget -O- http://shop-web-1:8080/v && sleep 100"]
volumes:
  scratch: { driver_opts: { type: tmpfs, device: tmpfs } }
"#;
    let steps = r#"Then "web" answers GET /v with 200 within 10 seconds
        And "web" logs "reached" within 10 seconds
        And "db" logs "up" within 10 seconds"#;
    if let Some(trellis) = project(compose, steps) {
        trellis.call(&["test"]).assert(0, &["1 passed"]);
    }
}

#[test]
fn a_job_that_nothing_awaits_fails_with_advice() {
    let compose = "services:\n  seed:\n    BASE\n    command: echo seeded";
    if let Some(trellis) = project(compose, "When the cluster runs for 10 seconds") {
        let advice = r#"give it the label trellis.node: "false""#;
        trellis.call(&["test"]).assert(1, &[advice]);
    }
}

#[test]
fn a_refusal_names_the_line_to_change() {
    let compose = r"services:
  web:
    image: unused
    depends_on:
      db: { condition: service_started }
    volumes:
    - data:/data
    - ./large:/large
  db:
    image: unused
    network_mode: host
volumes:
  data: { external: true }
";
    let Some(trellis) = project(compose, "") else {
        return;
    };
    let large = fs::File::create(trellis.path("large")).unwrap();
    large.set_len(2 << 30).unwrap();
    let refusals = [
        r#"compose.yaml:8: service "web" may write to"#,
        r#"compose.yaml:11: service "db" has network_mode"#,
        r#"compose.yaml:13: volume "data" is external"#,
    ];
    trellis.call(&["test"]).assert(2, &refusals);
}

#[test]
fn a_failed_start_is_the_only_failure() {
    let Some(trellis) = project("", "") else {
        return;
    };
    let app = "image = 'trellis-fixture-debian'\nargs = ['false']\nready = ['log never']";
    trellis.write("apps/failing.toml", app);
    trellis.write_scenario("Given a cluster of 1 node");
    let failed = trellis.call(&["test", "--on", "docker"]);
    failed.assert(1, &["exit code 1"]);
    assert!(
        !format!("{failed:?}").contains("log of compose.yaml"),
        "{failed:?}"
    );
}

#[test]
fn nodes_get_the_proxies_of_docker_except_for_their_peers() {
    let Some(trellis) = project("", "") else {
        return;
    };
    let proxies = r#"{"proxies": {"default": {"httpProxy": "http://qa:sesame@127.0.0.1:9", "noProxy": "mirror"}}}"#;
    trellis.write("docker/config.json", proxies);
    let app = "image = 'trellis-fixture-debian'\nargs = ['sh', '-c', 'env; sleep 100']\nready = []";
    trellis.write("apps/env.toml", app);
    let steps = r#"Given a cluster of 1 node
        Then NODE_1 logs "@127.0.0.1:9" within 10 seconds
        And NODE_1 logs "no_proxy=mirror,localhost,127.0.0.1,node-1" within 10 seconds"#;
    trellis.write_scenario(steps);
    let mut test = trellis.command(&["test", "--on", "docker"]);
    let done = test.env("DOCKER_CONFIG", trellis.path("docker")).output();
    let done = done.unwrap();
    assert!(done.status.success(), "{done:?}");
}

#[test]
fn a_restart_has_the_grace_period_and_the_hooks_of_the_service() {
    let compose = r#"
services:
  db:
    BASE
    stop_grace_period: 1m
    command: [sh, -c, "trap 'sleep 7; echo flushed; exit' TERM; echo up; while :; do sleep 0.1; done"]
    post_start:
      - command: [sh, -c, "echo >>starts; echo $$WORD $$(wc -l <starts) >/proc/1/fd/1"]
        environment: { WORD: start }
        working_dir: /data
    pre_stop: [{ command: "sh -c 'echo drained >/proc/1/fd/1'" }]
  ends:
    BASE
    command: [redis-server, --save, ""]
    healthcheck: { test: redis-cli ping, interval: 1s }
    pre_stop: [{ command: "sh -c 'redis-cli shutdown; sleep 100'" }]
  fails:
    BASE
    command: sleep 100
    pre_stop: [{ command: "sh -c 'echo busy; exit 3'" }]
"#;
    let steps = r#"Then "db" logs "up" within 10 seconds
        When I stop "db"
        Then "db" logs "drained" within 5 seconds
        And "db" logs "flushed" within 5 seconds
        When I start "db"
        Then "db" logs "start 2" within 10 seconds
        When I restart "ends"
        And I stop "fails""#;
    if let Some(trellis) = project(compose, steps) {
        let failure = "its pre_stop hook `sh -c echo busy; exit 3` ended with exit code 3: busy";
        trellis.call(&["test"]).assert(1, &[failure]);
    }
}

const LATE_LISTENER: &str = r#"
services:
  late:
    BASE
    ports: ["80"]
    command: [sh, -c, "echo up >/tmp/state; sleep 8; httpd -f -h /tmp"]
  client:
    BASE
    command: [sh, -c, "for i in $$(seq 600); do timeout 1 nc late 81; sleep 0.1; done"]
"#;

#[test]
fn a_service_behind_a_network_helper_is_ready_only_when_it_listens() {
    let steps = r#"When I send GET /state to "late"
        And I isolate "late"
        And the cluster runs for 3 seconds"#;
    if let Some(trellis) = project(LATE_LISTENER, steps) {
        trellis.call(&["test"]).assert(0, &["1 passed"]);
    }
}

#[test]
fn a_service_whose_processes_are_out_of_sight_is_ready_only_when_it_listens() {
    let Some(trellis) = project(LATE_LISTENER, r#"When I send GET /state to "late""#) else {
        return;
    };
    if !has(&["unshare", "--pid", "true"], "run as root") {
        return;
    }
    let mut job = Command::new("unshare");
    job.args(["--pid", "--fork", "--mount-proc"]);
    job.args([
        env!("CARGO_BIN_EXE_trellis-command"),
        "test",
        "--state=state",
    ]);
    Printed::from(job.current_dir(trellis.path("")).output().unwrap()).assert(0, &["1 passed"]);
}

#[test]
fn a_start_that_would_skip_a_hook_is_refused_with_its_line() {
    let compose = r#"services:
  db:
    pre_start: [{ command: "touch /data/prepared" }]
    BASE
    volumes: ["data:/data"]
    command: [sh, -c, "rm /data/prepared && echo up && sleep 100"]
volumes:
  data: {}
"#;
    let kill = "Then \"db\" logs \"up\" within 30 seconds\nWhen I kill \"db\"";
    let Some(trellis) = project(compose, kill) else {
        return;
    };
    let file = trellis.path("compose.yaml");
    if !has(
        &["docker", "compose", "-f", file.to_str().unwrap(), "config"],
        "install Compose 5.3 or newer",
    ) {
        return;
    }
    trellis.call(&["test"]).assert(0, &["1 passed"]);
    trellis.write_scenario(&format!("{GIVEN}\n{kill}\nAnd I start \"db\""));
    let refusal = r#"compose.yaml:3: service "db" has a pre_start hook"#;
    trellis
        .call(&["test"])
        .assert(1, &[refusal, "kind: environment"]);
}

#[test]
fn a_removed_container_is_not_blamed_on_the_system() {
    let label = format!("removed={}", std::process::id());
    let compose =
        format!("services:\n  db:\n    BASE\n    command: sleep 100\n    labels: [{label}]");
    let steps = "Then \"db\" is running\nAnd \"db\" ends by itself within 60 seconds";
    let Some(trellis) = project(&compose, steps) else {
        return;
    };
    let mut run = trellis.start(&["test"]);
    run.wait_for("Then \"db\" is running");
    let remove = format!("docker rm --force $(docker ps --quiet --filter label={label})");
    Printed::from(Command::new("sh").args(["-c", &remove]).output().unwrap()).assert(0, &[]);
    let (code, printed) = run.wait();
    assert_eq!(code, Some(1), "{printed}");
    assert!(
        printed.contains("kind: environment") && printed.contains("its container was removed"),
        "{printed}"
    );
}
