//! A file with `extends`, or a kind, loses nothing without saying so.

use test_support::trellis_command::TrellisCommand;

use super::{SLEEPER, assert_steps, lists::has_postgres, trellis, with_file};

/// A project whose application `mine` has these `fields`, and extends a file with the `base`
/// fields.
fn extending(base: &str, fields: &str) -> TrellisCommand {
    let trellis = with_file(&format!("extends = 'base.toml'\n{fields}"));
    trellis.write("apps/base.toml", &format!("{SLEEPER}{base}"));
    trellis
}

#[track_caller]
fn assert_start(trellis: &TrellisCommand, nodes: &str, code: i32, parts: &[&str]) {
    let steps = format!("Given the application is \"mine\"\nAnd a cluster of {nodes}");
    assert_steps(trellis, &steps, code, parts);
}

#[test]
fn alarms_add_to_the_inherited_ones() {
    for (base, fields) in [
        ("alarms.fail = ['up']", "alarms.fail = ['other']"),
        ("alarms.fail = ['other']", "alarms.fail = ['up']"),
    ] {
        let in_kind = |fields| format!("kinds.blue.{fields}");
        for (base, fields) in [
            (format!("{base}\nkinds.blue = {{}}"), fields.to_owned()),
            (base.to_owned(), in_kind(fields)),
            (in_kind(base), fields.to_owned()),
            (in_kind(base), in_kind(fields)),
        ] {
            let trellis = extending(&base, &fields);
            assert_start(&trellis, "1 blue node", 1, &["logged an alarm"]);
        }
    }
}

#[test]
fn alarms_that_a_file_has_turned_off_stay_off_in_its_heirs() {
    let trellis = extending("alarms.fail = ['up']", "");
    trellis.write("apps/off.toml", "extends = 'base.toml'\nalarms.fail = []");
    trellis.write(
        "apps/mine.toml",
        "extends = 'off.toml'\nalarms.fail = ['x']",
    );
    assert_start(&trellis, "1 node", 0, &["1 passed"]);
}

#[test]
fn an_inherited_check_must_be_repeated_or_turned_off() {
    let watch = "watch.s = 'run echo id={{ node.name }}'";
    let identity = "watch.s = 'run echo net=a'\nidentity.network = 's/net'";
    let own_identity = format!("{watch}\nidentity.node = 's/id'");
    for (base, fields, lost, turned_off) in [
        (identity, &*own_identity, "identity.network", "\"\""),
        (
            "kinds.blue.ready = ['log up']",
            "kinds.blue.image = 'i'",
            "kinds.blue.ready",
            "[]",
        ),
    ] {
        let advice = format!("{lost} = {turned_off}");
        let refusal = ["would lose these inherited checks", &advice, "mine.toml:"];
        assert_start(&extending(base, fields), "1 node", 2, &refusal);
        let trellis = extending(base, &format!("{fields}\n{advice}"));
        assert_start(&trellis, "1 node", 0, &["1 passed"]);
    }
    let kind = format!("[kinds.blue]\n{own_identity}");
    let refusal = ["the kind blue would lose", "identity.network"];
    assert_start(&extending(identity, &kind), "1 blue node", 2, &refusal);
    let trellis = extending(identity, &format!("{kind}\nidentity.network = ''"));
    assert_start(&trellis, "1 blue node", 0, &["1 passed"]);
}

#[test]
fn a_kind_that_would_ignore_a_field_is_refused_where_it_is_used() {
    let base =
        "kinds.green = {}\n[kinds.blue]\nsetup = ['run true']\nenv.A = 'kind'\nalarms.fail = []";
    for (fields, ignored) in [
        ("setup = ['run echo']", "`setup`"),
        ("env.A = 'mine'", "`env.A`"),
        ("alarms.fail = ['x']", "`alarms.fail`"),
    ] {
        let trellis = extending(base, fields);
        let refusal = format!("the kind blue would ignore {ignored} at ");
        let parts = [&*refusal, "mine.toml:2", "[kinds.blue]"];
        assert_start(&trellis, "1 blue node", 2, &parts);
        assert_start(&trellis, "1 green node", 0, &["1 passed"]);
    }
    for fields in ["env.B = 'mine'", "setup = ['run echo']\nkinds.blue = {}"] {
        assert_start(&extending(base, fields), "1 blue node", 0, &["1 passed"]);
    }
}

#[test]
fn the_check_refuses_such_a_kind_in_a_dependency() {
    let trellis = trellis();
    trellis.write(
        "apps/needs/base.toml",
        &format!("{SLEEPER}kinds.blue.setup = ['run true']"),
    );
    trellis.write(
        "apps/needs/db.toml",
        "extends = 'base.toml'\nsetup = ['run echo']",
    );
    let needs = "needs.db = { file = 'needs/db.toml', kind = 'blue' }";
    trellis.write("apps/mine.toml", &format!("{SLEEPER}{needs}"));
    let refusal = "the kind blue would ignore `setup`";
    assert_steps(&trellis, "Given a cluster of 1 node", 2, &[refusal]);
}

#[test]
fn the_setup_of_a_file_that_extends_postgresql_runs_with_its_kinds() {
    if !has_postgres() {
        return;
    }
    let db = r#"extends = "postgres.toml"
        setup = ["run {{ values.bin }}/psql -X postgres://postgres@{{ node.client.address }} -c 'create table seed as select 42'"]"#;
    for (nodes, primary) in [
        ("kind = 'primary'", "DB"),
        ("kinds = '1 primary and 1 standby'", "DB_1"),
    ] {
        let trellis = trellis().without_root();
        trellis.ok(&["init", "postgres"]);
        trellis.write("apps/db.toml", db);
        let file = format!("{SLEEPER}needs.db = {{ file = 'db.toml', {nodes} }}");
        trellis.write("apps/mine.toml", &file);
        let steps = format!(
            r#"Given the application is "mine"
            And a cluster of 1 node
            When I send sql to {primary}:
              """
              select * from seed
              """
            Then the answer is "42""#
        );
        assert_steps(&trellis, &steps, 0, &["1 passed"]);
    }
}

#[test]
fn the_tables_of_postgresql_are_created_if_the_first_node_is_a_standby() {
    if has_postgres() {
        let trellis = trellis().without_root();
        trellis.ok(&["init", "postgres"]);
        let steps = "Given a cluster of 1 standby and 1 primary nodes\nWhen I write 2 keys";
        assert_steps(&trellis, steps, 0, &["1 passed"]);
    }
}
