//! What commands and nodes get from the machine: the folder of the project, proxies, variables and secrets.

use test_support::trellis_command::{Printed, TrellisCommand};

use super::{SLEEPER, assert_steps, texts_below, trellis, with_file};

fn test_with(trellis: &TrellisCommand, variables: &[(&str, &str)], steps: &str) -> Printed {
    trellis.write_scenario(&format!("Given a cluster of 1 node\n{steps}"));
    let mut command = trellis.command(&["test", "--out", "runs"]);
    command.envs(variables.iter().copied());
    command.output().unwrap().into()
}

#[test]
fn a_path_is_one_argument_and_a_value_may_be_several() {
    let trellis = trellis().in_awkward_folder();
    trellis.write("apps/count.sh", "test -d \"$1\" && echo count=$#");
    let file = r#"
        program = "sleep"
        args = ["1000"]
        values.flags = "-a -b"
        ready = ["run test -d {{ node.files }}"]
        watch.own = "run sh {{ app.dir }}/count.sh '{{ node.data }}' {{ values.flags }}"
        requests.all = "run sh {{ app.dir }}/count.sh {{ nodes | map(attribute='data') | join(' ') }}"
    "#;
    trellis.write("apps/mine.toml", file);
    let steps = r#"Given a cluster of 2 nodes
        Then every node has own/count = 3 within 30 seconds
        When I send all to NODE_1
        Then the answer has /count = 2
        When I run "sh apps/count.sh {{ node.data ~ '/.' }} '{{ values.flags }}'" on NODE_1
        Then the answer has /count = 2"#;
    assert_steps(&trellis, steps, 0, &[]);
}

#[test]
fn commands_and_drivers_bypass_a_proxy_for_nodes_and_keep_the_exceptions_of_the_user() {
    let trellis = with_file(&format!(
        "{SLEEPER}client.driver = 'run sh {{{{ app.dir }}}}/driver.sh {{{{ node.name }}}}'\nwatch.direct = 'driver direct'"
    ));
    let driver = r#"while read -r _; do echo "{\"ok\": {\"hosts\": \"$no_proxy\"}}"; done"#;
    trellis.write("apps/driver.sh", driver);
    for (own, expected) in [
        ("wiki", r"^wiki,127[.]0[.]0[.]1,.*localhost$"),
        ("*", "^[*]$"),
    ] {
        let variables = [
            ("http_proxy", "http://127.0.0.1:1"),
            ("no_proxy", own),
            ("NO_PROXY", ""),
        ];
        let steps = format!(
            r#"When I run "sh -c 'echo hosts=$NO_PROXY'" on NODE_1
            Then the answer has /hosts matching "{expected}"
            And NODE_1 has direct/hosts matching "{expected}" within 30 seconds"#
        );
        test_with(&trellis, &variables, &steps).assert(0, &[]);
    }
}

#[test]
fn a_plain_variable_has_a_default_and_is_not_masked() {
    let node = SLEEPER.replace("echo up", "echo level=$LEVEL; echo up");
    let trellis = with_file(&format!(
        "{node}env.LEVEL = \"{{{{ env('LEVEL', 'info') }}}}\""
    ));
    for (value, line) in [("", "level=info"), ("debug", "level=debug")] {
        let claim = "Then no node has logged \"level\"";
        test_with(&trellis, &[("LEVEL", value)], claim).assert(1, &[line]);
    }
    let required = with_file(&format!("{node}env.LEVEL = \"{{{{ env('LEVEL') }}}}\""));
    test_with(&required, &[("LEVEL", "")], "").assert(2, &["LEVEL is not set"]);
}

#[test]
fn a_secret_that_a_template_encodes_is_masked() {
    let node = SLEEPER.replace(
        "echo up",
        "mkdir data/a; echo got $FORMS | tee data/a/b.err; echo up",
    );
    let fields = r#"
        secrets.password = "env(PASSWORD)"
        env.FORMS = "{{ ('me:' ~ secrets.password) | base64 }} {{ ('you:' ~ secrets.password) | base64 | replace('w', '_') }} {{ secrets.password | upper }} {{ 'open' | base64 }}"
    "#;
    let trellis = with_file(&(node + fields));
    let claim = "Then no node has logged \"got\"";
    let printed = test_with(&trellis, &[("PASSWORD", "purple-tractor")], claim);
    printed.assert(1, &["got bWU6***= eW91O*** *** b3Blbg=="]);
    let kept = texts_below(&trellis.path("runs/latest"));
    assert!(!kept.contains("cHVycGxlLXRyYWN0b3") && !kept.contains("PURPLE"));
}
