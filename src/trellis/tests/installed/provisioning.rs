//! `init`, `setup`, `stop`, and the files of a node.

use std::{fs, os::unix::fs::PermissionsExt as _};

use super::{SLEEPER, assert_steps, texts_below, with_file};

const ONE: &str = "Given a cluster of 1 node";

#[test]
fn a_failed_init_shows_the_rendered_command_and_its_output() {
    for (init, parts) in [
        (
            r#""run sh -c 'echo no $0; exit 3' {{ node.name }}""#,
            [
                "cannot initialise NODE_1",
                "exit 3' NODE_1` failed: exit code 3",
                "| no NODE_1",
            ],
        ),
        (
            r#"{ name = "id", command = "run echo {} | .id" }"#,
            ["`echo '{}'`", "gave no value for id", "| {}"],
        ),
        (
            r#""run sleep 100""#,
            ["`sleep 100`", "no end within 1s", "it printed nothing"],
        ),
    ] {
        let trellis = with_file(&format!("init = [{init}]\n{SLEEPER}"));
        let steps = format!("Given nodes must be ready within 1 second\n{ONE}");
        assert_steps(&trellis, &steps, 1, &parts);
        trellis.assert_clean();
    }
}

#[test]
fn a_failed_init_of_a_later_node_is_no_crash() {
    let trellis = with_file(&format!(
        "init = ['run test {{{{ node.index }}}} = 1']\n{SLEEPER}"
    ));
    let parts = ["cannot initialise NODE_2", "kind: inconclusive"];
    assert_steps(&trellis, &format!("{ONE}\nWhen I start NODE_2"), 1, &parts);
}

#[test]
fn a_later_node_is_initialised_and_a_restarted_one_is_not() {
    let file = r#"
        init = [{ name = "id", command = "run sh -c 'echo $0 >>$1/runs; echo id-$0' {{ node.name }} {{ node.data }}" }]
        watch.runs = "run cat {{ node.data }}/runs"
        watch.ids = "run echo {{ nodes | map(attribute='init.id') | join('+') }}"
    "#;
    let trellis = with_file(&format!("{file}\n{SLEEPER}"));
    let steps = format!(
        "{ONE}\nWhen I restart NODE_1\nAnd I start NODE_2
        Then NODE_1 has runs = NODE_1\nAnd NODE_2 has runs = NODE_2
        And every node has ids = \"id-NODE_1+id-NODE_2\""
    );
    assert_steps(&trellis, &steps, 0, &[]);
}

#[test]
fn setup_runs_once_and_must_succeed() {
    let file = r#"
        setup = ["run sh -c 'echo $0 $1 >>$2/done' {{ node.name }} {{ nodes | length }} {{ app.dir }}"]
        kinds = { a = {}, b = {}, c.setup = ["run echo {{ node.name }} | . == \"NODE_1\""] }
    "#;
    let trellis = with_file(&format!("{file}\n{SLEEPER}"));
    let steps = "Given a cluster of 2 a and 1 b nodes\nWhen I restart all nodes";
    assert_steps(&trellis, steps, 0, &[]);
    let done = fs::read_to_string(trellis.path("apps/done")).unwrap();
    assert_eq!(done, "NODE_1 3\n");
    let parts = [
        "cannot set up the cluster",
        "`run echo NODE_2` on NODE_2 returned 0: false",
    ];
    assert_steps(&trellis, "Given a cluster of 1 a and 1 c nodes", 1, &parts);
    let later = "Given a cluster of 1 a node\nWhen I start NODE_2 as c";
    assert_steps(&trellis, later, 1, &parts);
}

#[test]
fn steps_and_the_teardown_use_the_stop_signal() {
    let file = r#"
        program = "sh"
        args = ["-c", "trap 'echo got INT >>$0/signals; exit' INT; trap '' TERM; echo up; while :; do sleep 0.1; done", "{{ app.dir }}"]
        ready = ["log up"]
        stop.signal = "INT"
        kinds.deaf.stop = { within = "200ms" }
    "#;
    let trellis = with_file(file);
    assert_steps(
        &trellis,
        "Given a cluster of 2 nodes\nWhen I stop NODE_1",
        0,
        &[],
    );
    let signals = fs::read_to_string(trellis.path("apps/signals")).unwrap();
    assert_eq!(signals, "got INT\ngot INT\n");
    let steps = "Given a cluster of 1 deaf node\nWhen I stop NODE_1";
    assert_steps(
        &trellis,
        steps,
        0,
        &["did not end within 200ms and had to be killed"],
    );
}

#[test]
fn private_keys_do_not_reach_the_files_of_a_failed_run() {
    let file = r#"
        init = [{ name = "seed", command = "run sh -c 'echo swordfish$((1+1))'", secret = true }]
        watch.modes = "run sh -c 'cd $0; stat -c %a own pem seed public | xargs' {{ node.files }}"
        [files]
        own = { from = "own.key" }
        pem = { from = "key.pem" }
        seed = "{{ node.init.seed }}"
        public = "kept with the run"
    "#;
    let trellis = with_file(&format!("{SLEEPER}{file}"));
    trellis.write("apps/own.key", "hunter2");
    trellis.write("apps/key.pem", "-----BEGIN EC PRIVATE KEY-----\nletmein");
    let private = fs::Permissions::from_mode(0o600);
    fs::set_permissions(trellis.path("apps/own.key"), private).unwrap();
    let steps =
        format!("{ONE}\nThen NODE_1 has modes = \"600 600 600 644\"\nAnd NODE_1 is stopped");
    assert_steps(&trellis, &steps, 1, &["NODE_1 is running, not stopped"]);
    let kept = texts_below(&trellis.path("target/trellis"));
    assert!(kept.contains("kept with the run"));
    for secret in ["hunter2", "letmein", "swordfish2"] {
        assert!(!kept.contains(secret), "{secret} was kept");
    }
}

#[test]
fn a_private_key_that_a_command_prints_is_concealed() {
    let print = "sh -c 'cat $0/key.pem; exit 1' {{ app.dir }}";
    for (file, steps) in [
        (format!("init = [\"run {print}\"]"), ONE.to_owned()),
        (
            String::new(),
            format!("{ONE}\nWhen I run \"{print}\" on NODE_1"),
        ),
    ] {
        let trellis = with_file(&format!("{file}\n{SLEEPER}"));
        let key = "-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMGByqG\n-----END PRIVATE KEY-----";
        trellis.write("apps/key.pem", key);
        assert_steps(&trellis, &steps, 1, &["END PRIVATE KEY"]);
        assert!(!texts_below(&trellis.path("target/trellis")).contains("MIGHAgEAMBMGByqG"));
    }
}

#[test]
fn the_program_and_lists_of_arguments_are_templates() {
    let file = r#"
        program = "{{ values.shell }}"
        values = { shell = "sh", list = ["a b", "c"] }
        args = ["-c", "echo up $#:$1:$2; exec sleep 1000", "", { words = "{% for it in values.list %}{{ it }} {% endfor %}" }, { words = "{{ '-v' if false }}" }]
        ready = ["log up"]
    "#;
    let steps = format!("{ONE}\nThen NODE_1 has logged \"up 2:a b:c\"");
    assert_steps(&with_file(file), &steps, 0, &["1 passed"]);
}
