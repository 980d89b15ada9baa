//! The files of each release: eras, included files, and kinds.

use std::fs;

use test_support::trellis_command::TrellisCommand;

use super::{ALICE, ERA, PAYS, REHEARSAL, WITH_ERAS, initialised};
use crate::{assert_steps, trellis};

const MINE: &str = "Given the application is \"mine\"";
const OVERRIDE: &str = "And I have deployment config override";

/// A step that fails unless the `file` of `NODE_1` matches `pattern`.
fn has(file: &str, pattern: &str) -> String {
    format!("And I run \"grep -q '{pattern}' {{{{ node.files }}}}/{file}.yaml\" on NODE_1")
}

/// A project whose kind `new` writes another configuration and has a second era. The kind `picky` refuses all files.
fn with_two_releases() -> TrellisCommand {
    let script = format!(
        "'{}' init-config -o node.yaml && echo '# by the new release' >>node.yaml",
        env!("CARGO_BIN_EXE_trellis")
    );
    let kinds = format!(
        "kinds.new.program = 'env'
        kinds.new.args = [{:?}, '{{{{ node.files }}}}/node.yaml', '--deployment', '{{{{ node.files }}}}/deployment.yaml']
        kinds.new.values = {{ release_deployment = 'new.yaml', node_config_args = ['sh', '-c', {script:?}], check_config_args = ['grep', 'new release', 'node.yaml'] }}
        kinds.picky.values.check_config_args = ['--refuse']",
        env!("CARGO_BIN_EXE_trellis")
    );
    let trellis = initialised("kinds = { validator = {}, executor = {} }", &kinds);
    let eras = WITH_ERAS.replace("genesis_block", "  7: !include era/0.yaml\ngenesis_block");
    trellis.write("apps/new.yaml", &eras);
    trellis
}

#[test]
fn an_upgraded_node_gets_the_files_of_its_release_also_after_a_snapshot() {
    let upgrade = format!(
        "When I restart NODE_1 as new\n{}\n{}",
        has("node", "by the new release"),
        has("deployment", "7: .*security_param: 77")
    );
    let steps = format!(
        "{MINE}\n{OVERRIDE} 'eras.7.cryptarchia.security_param' as '77'\n{ALICE}
        When I create a snapshot 'old' of NODE_1\n{upgrade}\n{PAYS}"
    );
    let trellis = with_two_releases();
    let passes = |steps: &str| {
        trellis.write_scenario(steps);
        trellis
            .call(&["test", "features/a.feature", "--snapshots", "kept"])
            .assert(0, &["1 passed"]);
    };
    passes(&steps);
    let steps = format!(
        "{MINE}\nAnd I will initialize started nodes from snapshot 'old' source NODE_1
        And a cluster of 1 node\n{upgrade}"
    );
    passes(&steps);
}

#[test]
fn the_check_asks_each_release_that_a_scenario_uses() {
    let trellis = with_two_releases();
    let steps = format!("{MINE}\nAnd a cluster of 1 node\nWhen I restart NODE_1 as picky");
    assert_steps(&trellis, &steps, 2, &["as the kind picky", "--refuse"]);
    let steps =
        format!("{MINE}\n{OVERRIDE} 'eras.7.time.slot_duration' as '1s'\nAnd a cluster of 1 node");
    assert_steps(&trellis, &steps, 2, &["has no \"eras.7.time"]);
}

#[test]
fn the_rehearsal_takes_the_paths_of_both_layouts_and_a_further_era() {
    let steps = format!(
        "{REHEARSAL}
        {OVERRIDE} 'eras.0.time.slot_duration_in_seconds' as '2'
        {OVERRIDE} 'cryptarchia.security_param' as '41'
        {OVERRIDE} 'eras.3' as 'copy(eras.0)'
        {OVERRIDE} 'eras.3.cryptarchia.learning_rate' as '0.75'
        And a cluster of 1 node\n{}",
        has(
            "deployment",
            "3: .*2.000000000.*security_param: 41.*rate: 0.75"
        )
    );
    assert_steps(&trellis(), &steps, 0, &["1 passed"]);
}

#[test]
fn a_fee_follows_the_gas_costs_of_the_current_era() {
    let trellis = initialised("", "");
    let era = |gas| {
        ERA.replace(
            "time:",
            &format!("  gas_profile: {{ transfer: {gas} }}\ntime:"),
        )
    };
    let eras = WITH_ERAS.replace(
        "genesis_block",
        "  9999: !include era/late.yaml\ngenesis_block",
    );
    trellis.write("apps/logos-deployment.yaml", &eras);
    trellis.write("apps/era/0.yaml", &era(686));
    trellis.write("apps/era/late.yaml", &era(900));
    let steps = format!("{MINE}\n{ALICE}\n{}", PAYS.replace("4096", "4000"));
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}

#[test]
fn the_file_of_a_network_is_read_with_its_includes_and_must_give_a_pace() {
    let trellis = trellis();
    let app = "binding = 'logos'
        program = 'sh'
        args = ['{{ node.http.port }}', '{{ node.p2p.port }}']
        ports = { http = 1, p2p = 2 }
        files.'deployment.yaml' = { from = 'net/settings.yaml' }
        values.check_config_args = ['-c', 'grep -q security_param deployment.yaml']";
    trellis.write("apps/mine.toml", app);
    trellis.write("apps/net/settings.yaml", WITH_ERAS);
    trellis.write("apps/net/era/0.yaml", ERA);
    trellis.write_scenario(&format!(
        "{MINE}\nAnd we join an external network\nAnd a cluster of 1 node"
    ));
    let check = || trellis.call(&["test", "--dry-run"]);
    check().assert(0, &[]);

    trellis.write("apps/net/era/0.yaml", &ERA.replace("slot_duration", "tick"));
    check().assert(2, &["cannot read the pace", "values.block_time"]);
    trellis.write(
        "apps/mine.toml",
        &format!("{app}\nvalues.block_time = '20s'"),
    );
    check().assert(0, &[]);

    fs::remove_file(trellis.path("apps/net/era/0.yaml")).unwrap();
    check().assert(2, &["includes another file"]);
}
