//! Chain drivers: with a binding, with only a `[chain]` table, and with bugs.

use std::{fs, path::Path};

use test_support::{machine::has, trellis_command::TrellisCommand};

use crate::{assert_steps, trellis, with_file};

const WALLETS: &str = "Given the genesis block has the following wallet resources:
    | account_index | token_count | token_amount |
    | 1             | 4           | 1000         |
    And I start nodes with wallet resources:
    | node_name | account_index | wallet_name | connected_to |
    | NODE_1    | 1             | ALICE       |              |
    | NODE_1    | 2             | BOB         |              |";
const PAYS: &str = r#"When I submit funded transfer transaction "rent" of 2500 LGO from wallet "ALICE" to wallet "BOB"
    Then transaction "rent" is included on node "NODE_1" in 60 seconds
    And wallet "BOB" has exactly 2500 LGO in 60 seconds"#;
const FORGES: &str = r#"When I submit invalid transfer transaction "forged" to node "NODE_1"
    Then transaction "forged" is rejected during preverification"#;
const TINY: &str = r#"program = "python3"
args = ["{{ app.dir }}/tiny.py", "{{ node.http.listen_ip }}", "{{ node.http.port }}", "{{ node.files }}/genesis.json"]
ports = { http = 8080 }
values = { genesis = "" }
files = { "genesis.json" = "{{ values.genesis }}" }
chain_driver = { command = "run python3 {{ app.dir }}/tiny.py", genesis = true }
[chain]
head = "GET /head | .id"
block = "GET /blocks/{{ id }}"
submit = { request = "POST /transactions", body = "{{ transaction }}" }
"#;

fn has_python() -> bool {
    has(&["python3", "--version"], "apt-get install python3")
}

/// A file of the repository.
fn read(path: &str) -> String {
    fs::read_to_string(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../..")
            .join(path),
    )
    .unwrap()
}

/// devchain with these keys in `[chain_driver]`.
fn devchain(keys: &str) -> TrellisCommand {
    let file = read("src/systems/apps/devchain.toml");
    with_file(&format!("{file}\n[chain_driver]\n{keys}"))
}

/// devchain with a driver that runs this shell command for `sign` and `forge`.
fn signing_by(command: &str, keys: &str) -> TrellisCommand {
    let trellis = devchain(&format!(
        "command = 'run sh {{{{ app.dir }}}}/driver.sh'\n{keys}"
    ));
    let script = format!(
        r#"while read -r line; do case $line in *'"inputs"'*) {command};; *) echo '{{"ok": 10}}';; esac; done"#
    );
    trellis.write("apps/driver.sh", &script);
    trellis
}

/// The Logos rehearsal with a format that the built-in driver does not know.
fn forked(driver: &str) -> TrellisCommand {
    let program = env!("CARGO_BIN_EXE_trellis");
    let program =
        format!("{program:?}\nenv = {{ TRELLIS_RUN_AS = 'devchain', DEVCHAIN_FORK = 'next' }}");
    let file = read("src/systems/apps/logos.toml")
        .replace("\"logos-blockchain-node\"", &program)
        .replace("\"3000/udp\"", "3000");
    let trellis = with_file(&format!("{file}\n{driver}"));
    trellis.write(
        "apps/logos-deployment.yaml",
        &read("src/systems/src/logos/rehearsal.yaml"),
    );
    trellis
}

/// The tiny chain, with these replacements in its application file and its program.
fn tiny(changes: &[(&str, &str)]) -> TrellisCommand {
    let changed = |text: &str| {
        changes
            .iter()
            .fold(text.to_owned(), |text, (old, new)| text.replace(old, new))
    };
    let trellis = with_file(&changed(TINY));
    trellis.write(
        "apps/tiny.py",
        &changed(include_str!("chain_drivers/tiny.py")),
    );
    trellis
}

/// Runs `steps` with funded wallets, and expects a failure of this kind that blames no node and says `why` once.
#[track_caller]
fn assert_fails(trellis: &TrellisCommand, steps: &str, kind: &str, why: &str) {
    trellis.write(
        "my.feature",
        &format!("Feature: F\nScenario: S\n{WALLETS}\n{steps}\n"),
    );
    let printed = trellis.call(&["test", "my.feature"]);
    printed.assert(1, &[kind, why]);
    let text = printed.out + &printed.err;
    assert!(
        !text.contains("violation") && !text.contains("suspect"),
        "{text}"
    );
    let errors = text.lines().filter(|it| it.starts_with("  | "));
    assert_eq!(errors.filter(|it| it.contains(why)).count(), 1, "{text}");
}

#[test]
fn a_driver_that_crashes_or_answers_nonsense_is_a_mistake() {
    for (command, why) in [
        ("echo out of keys >&2; exit 3", "out of keys"),
        ("echo signing", "answered \"signing\"; expected one line"),
        (r#"echo '{"ok": {"id": "ab"}}'"#, "64 HEXADECIMAL DIGITS"),
        (
            r#"echo '{"failed": "no key"}'"#,
            "failed at the operation \"sign\": no key",
        ),
    ] {
        assert_fails(&signing_by(command, ""), PAYS, "mistake", why);
    }
}

#[test]
fn a_driver_that_hangs_is_a_mistake_also_in_a_workload() {
    let trellis = signing_by("sleep 1000", "answer_within = '200ms'");
    let steps = "And the wallets keep sending 4 transfers of 1 LGO a second
        Then 1 more transaction is final within 60 seconds";
    assert_fails(&trellis, steps, "mistake", "did not answer the operation");
}

#[test]
fn a_forgery_must_differ_from_the_valid_transaction() {
    let same = format!(
        r#"echo '{{"ok": {{"id": "{}", "transaction": "a"}}}}'"#,
        "1".repeat(64)
    );
    assert_fails(
        &signing_by(&same, ""),
        FORGES,
        "mistake",
        "must sign with another key",
    );
}

#[test]
fn the_check_refuses_what_a_driver_cannot_do() {
    let inscribes = format!(
        "{WALLETS}\nWhen I submit inscription transaction \"a\" of 1 KiB from wallet \"ALICE\""
    );
    let bitcoin = read("src/systems/apps/litecoin.toml") + "[chain_driver]\ncommand = 'run true'";
    for (trellis, steps, why) in [
        (
            devchain("command = 'run true'"),
            &*inscribes,
            "`inscriptions = true`",
        ),
        (
            devchain("command = 'run true'\ngenesis = true"),
            WALLETS,
            "their own genesis block",
        ),
        (with_file(&bitcoin), WALLETS, "takes no [chain_driver]"),
        (
            forked("[chain_driver]\ncommand = 'run true'\ngenesis = true"),
            WALLETS,
            "the driver `true` ended",
        ),
        (forked(""), WALLETS, "the node refuses its files"),
    ] {
        assert_steps(&trellis, steps, 2, &[why]);
    }
}

#[test]
fn in_python_a_wrong_id_or_payment_is_not_blamed_on_the_node() {
    if !has_python() {
        return;
    }
    let with_bug = |bug: &str| {
        let trellis = devchain(&format!(
            "command = 'run python3 {{{{ app.dir }}}}/driver.py {bug}'"
        ));
        trellis.write("apps/driver.py", include_str!("chain_drivers/devchain.py"));
        trellis
    };
    assert_steps(
        &with_bug("none"),
        &format!("{WALLETS}\n{PAYS}"),
        0,
        &["1 passed"],
    );
    assert_fails(
        &with_bug("wrong-id"),
        PAYS,
        "mistake",
        "but the nodes call it",
    );
    assert_fails(
        &with_bug("wrong-owner"),
        PAYS,
        "inconclusive",
        "instead of 2500 to",
    );
}

#[test]
fn in_python_an_unknown_format_passes_the_wallet_features() {
    if !has_python() {
        return;
    }
    let trellis = forked(
        "[chain_driver]
        command = 'run python3 {{ app.dir }}/driver.py next'
        genesis = true
        inscriptions = true
        exact_fees = true",
    );
    trellis.write("apps/driver.py", include_str!("chain_drivers/forked.py"));
    // These outputs do not fit into the genesis block, so the driver also signs their transfers.
    let many = WALLETS.replace("| 4   ", "| 300 ");
    let steps = format!(
        "Given the first 1 nodes are declared as blend providers\n{many}
        Then wallet \"ALICE\" has exactly 300 outputs in 60 seconds"
    );
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
    for name in ["funding", "mempool", "transactions", "workloads"] {
        let text = read(&format!("features/chain/{name}.feature"));
        trellis.write(
            &format!("features/{name}.feature"),
            &text.replace("\"devchain\"", "\"mine\""),
        );
    }
    // Signing in Python keeps a core busy for each scenario.
    trellis
        .call(&["test", "--tags", "@wallets", "--concurrency", "2"])
        .assert(0, &["17 passed"]);
}

#[test]
fn in_python_a_table_gets_its_genesis_block_from_the_driver() {
    if !has_python() {
        return;
    }
    let trellis = tiny(&[]);
    let keeps = |value| {
        format!(
            "{WALLETS}\n{PAYS}\n{FORGES}\nAnd wallet \"ALICE\" has exactly {value} LGO in 5 seconds"
        )
    };
    assert_steps(&trellis, &keeps(1484), 0, &["1 passed"]);
    assert_steps(&trellis, &keeps(1500), 1, &["violation", "1484 LGO"]);
    let sponsor = "Given we have a sponsored genesis fee account with 1 tokens of 99 value each";
    assert_steps(
        &trellis,
        &format!("{sponsor}\n{}", keeps(1500)),
        0,
        &["1 passed"],
    );

    let misspelt = tiny(&[("POST /transactions", "POST /transaction")]);
    assert_steps(
        &misspelt,
        &format!("{WALLETS}\n{FORGES}"),
        1,
        &["mistake", "chain.submit"],
    );
    let one_owner = tiny(&[("return op[\"account\"].upper()", "return 'ACCOUNT-1'")]);
    assert_fails(&one_owner, PAYS, "mistake", "the same owner");
    let one_id = tiny(&[("first-{index}", "first")]);
    assert_steps(&one_id, WALLETS, 2, &["1 different ids; expected 5"]);
}

#[test]
fn in_python_a_lost_payment_is_a_violation_only_after_one_was_included() {
    if !has_python() {
        return;
    }
    let drops = ("400, \"bad signature\"", "200, digest(body)");
    let table = (
        "[chain]",
        "[chain]\nfinalized = 1\nmempool = 'GET /head | [.id]'",
    );
    let signs_badly = tiny(&[drops, table, ("signers = [", "signers = ['x'] + [")]);
    let loses_later = tiny(&[drops, table, ("if [coins", "if blocks[1:] or [coins")]);
    let submits = r#"When I submit funded transfer transaction "tip" of 7 LGO from wallet "ALICE" to wallet "BOB""#;
    for claim in [
        r#"Then transaction "tip" is included on NODE_1 in 3 seconds"#,
        r#"Then wallet "BOB" has exactly 2507 LGO in 3 seconds"#,
        "Then transaction \"tip\" is pending in mempool of nodes in 3 seconds:\n| node_name |\n| NODE_1 |",
        "Then 2 more transactions are final within 3 seconds",
        "When I perform continuous transactions on user wallets with 1 coin split outputs of 5 LGO, 1 transactions of 1 LGO each for 1 cycles and timeout of 3 seconds",
    ] {
        let steps = format!("{submits}\n{claim}");
        assert_fails(
            &signs_badly,
            &steps,
            "kind: inconclusive",
            "no transaction of the chain driver",
        );
        assert_steps(
            &loses_later,
            &format!("{WALLETS}\n{PAYS}\n{steps}"),
            1,
            &["kind: violation"],
        );
    }
    for unrelated in [
        r#"Then wallet "NODE_1_WALLET" has exactly 1 LGO in 3 seconds"#,
        r#"Then node "NODE_1" is at height 5 in 3 seconds"#,
    ] {
        assert_steps(
            &signs_badly,
            &format!("{WALLETS}\n{submits}\n{unrelated}"),
            1,
            &["kind: violation"],
        );
    }
}

#[test]
fn in_python_only_a_node_that_examined_a_forgery_has_refused_it() {
    if !has_python() {
        return;
    }
    let submits = "submit invalid transfer";
    let tries = "try to submit invalid";
    for (verb, status, code, why) in [
        (submits, 400, 0, "bad signature"),
        (submits, 401, 1, "chain.submit"),
        (submits, 502, 1, "chain.submit"),
        (tries, 401, 1, "chain.submit"),
        (tries, 502, 1, "no node has accepted or refused it"),
    ] {
        let trellis = tiny(&[("respond(400", &format!("respond({status}"))]);
        let steps = format!(
            "{WALLETS}\nWhen I {verb} transaction \"forged\" to NODE_1
            Then transaction \"forged\" is not included in 2 seconds"
        );
        assert_steps(&trellis, &steps, code, &[why]);
    }
}

#[test]
fn in_python_a_forgery_tests_a_node_only_if_its_driver_can_sign() {
    if !has_python() {
        return;
    }
    let signs_badly = ("signers = [", "signers = ['x'] + [");
    let drops = ("400, \"bad signature\"", "200, digest(body)");
    let absent = FORGES.replace(
        "is rejected during preverification",
        "is not included in 1 second",
    );
    let unproven = "has not shown that it can sign";
    for steps in [FORGES, &absent] {
        assert_steps(&tiny(&[]), &format!("{WALLETS}\n{steps}"), 0, &["1 passed"]);
        assert_fails(&tiny(&[signs_badly]), steps, "kind: inconclusive", unproven);
    }
    assert_steps(
        &tiny(&[drops]),
        &format!("{WALLETS}\n{absent}"),
        0,
        &["1 passed"],
    );
    assert_fails(
        &tiny(&[drops, signs_badly]),
        &absent,
        "kind: inconclusive",
        unproven,
    );
}

#[test]
fn in_python_the_payment_that_tests_a_driver_is_mined() {
    if !has_python() {
        return;
    }
    let trellis = tiny(&[
        ("400, \"bad signature\"", "200, digest(body)"),
        (
            "[chain]",
            "[chain]\nmine = { request = 'POST /mine', body = '{}' }",
        ),
        ("shed: set", "held: list[Json] = []\nshed: set"),
        ("        blocks.append(", "        held.append("),
        (
            "        if self.path != ",
            "        if self.path == '/mine':\n            blocks.extend(held)\n            return self.respond(200, True)\n        if self.path != ",
        ),
    ]);
    let absent = FORGES.replace(
        "is rejected during preverification",
        "is not included in 1 second",
    );
    assert_steps(&trellis, &format!("{WALLETS}\n{absent}"), 0, &["1 passed"]);
}

#[test]
fn a_forgery_of_the_built_in_driver_tests_only_a_node_with_its_format() {
    let newer = forked("");
    let file = fs::read_to_string(newer.path("apps/mine.toml")).unwrap();
    let keeps_genesis = "DEVCHAIN_FORK_KEEPS_GENESIS = '1', DEVCHAIN_FORK";
    newer.write(
        "apps/mine.toml",
        &file.replace("DEVCHAIN_FORK", keeps_genesis),
    );
    let fitting = forked("");
    fitting.write("apps/mine.toml", &file.replace("DEVCHAIN_FORK", "UNUSED"));
    let absent = FORGES.replace(
        "is rejected during preverification",
        "is not included in 1 second",
    );
    let steps = absent
        .replace("I submit invalid transfer", "I try to submit invalid")
        .replace("to node \"NODE_1\"", "to NODE_1");
    assert_steps(&fitting, &format!("{WALLETS}\n{steps}"), 0, &["1 passed"]);
    let unproven = "has not shown that it can sign";
    assert_fails(&newer, &steps, "kind: inconclusive", unproven);
}

#[test]
fn in_python_a_limit_on_submissions_changes_no_verdict() {
    if !has_python() {
        return;
    }
    for status in [429, 503] {
        let response = format!("send_response({status})");
        let trellis = tiny(&[
            ("not SHEDS_LOAD", "self.command == 'GET'"),
            ("send_response(500)", &response),
            ("Work queue depth exceeded", "busy"),
        ]);
        for steps in [PAYS, FORGES] {
            assert_steps(&trellis, &format!("{WALLETS}\n{steps}"), 0, &["1 passed"]);
        }
    }
}

#[test]
fn in_python_a_full_work_queue_changes_no_verdict() {
    if !has_python() {
        return;
    }
    let sheds = ("SHEDS_LOAD = False", "SHEDS_LOAD = True");
    assert_steps(
        &tiny(&[sheds]),
        &format!("{WALLETS}\n{PAYS}"),
        0,
        &["1 passed"],
    );
    let accepts_all = tiny(&[sheds, ("400, \"bad signature\"", "200, digest(body)")]);
    assert_steps(
        &accepts_all,
        &format!("{WALLETS}\n{FORGES}"),
        1,
        &["kind: violation"],
    );
}

#[test]
fn in_python_a_mempool_that_cannot_be_read_refutes_nothing() {
    if !has_python() {
        return;
    }
    let pending = "is pending in mempool of nodes in 5 seconds:\n| node_name |\n| NODE_1 |";
    let gone = "is not pending in mempool of all nodes in 5 seconds";
    let unread = &["kind: inconclusive", "expected a list of ids"][..];
    for (filter, claim, code, parts) in [
        (".id", pending, 1, unread),
        (".id", gone, 1, unread),
        ("[.id]", pending, 1, &["kind: violation"]),
        ("[.id]", gone, 0, &["1 passed"]),
    ] {
        let trellis = with_file(&format!("{TINY}mempool = 'GET /head | {filter}'"));
        trellis.write("apps/tiny.py", include_str!("chain_drivers/tiny.py"));
        let steps = format!("{WALLETS}\n{PAYS}\nAnd transaction \"rent\" {claim}");
        assert_steps(&trellis, &steps, code, parts);
    }
}

#[test]
fn in_python_a_block_that_comes_before_the_first_look_refutes_no_pending_transaction() {
    if !has_python() {
        return;
    }
    let trellis = with_file(&format!("{TINY}mempool = 'GET /head | [.id]'"));
    trellis.write("apps/tiny.py", include_str!("chain_drivers/tiny.py"));
    let submits = PAYS.lines().next().unwrap();
    let steps = format!(
        "{WALLETS}\n{submits}
        Then transaction \"rent\" is pending in mempool of nodes in 5 seconds:\n| node_name |\n| NODE_1 |"
    );
    assert_steps(&trellis, &steps, 1, &["kind: inconclusive", "a block took"]);
}

#[test]
fn in_python_the_driver_of_the_manual_passes_the_payments_of_litecoind() {
    if !has_python() || !has(&["litecoind", "-version"], "apt-get install litecoind") {
        return;
    }
    let changed = |old: &str, new: &str| {
        let trellis = trellis();
        let page = read("docs/src/how-to/chain-driver.md").replace(old, new);
        for part in page.split("<!-- file: ").skip(1) {
            let (path, rest) = part.split_once(" -->\n```").unwrap();
            let (_language, rest) = rest.split_once('\n').unwrap();
            trellis.write(path, rest.split_once("```").unwrap().0);
        }
        trellis
    };
    let feature = read("features/chain/litecoin.feature");
    let (_, payments) = feature.split_once("Rule: Payments").unwrap();
    // A table cannot make nodes refuse their peers.
    let (payments, _) = payments.split_once("Scenario: A fork").unwrap();
    let trellis = changed("", "");
    trellis.write("features/shipped.feature", &format!("Feature: F{payments}"));
    trellis.call(&["test"]).assert(0, &["3 passed"]);
    for (old, new, why) in [
        (
            "sha256d(raw)[::-1]",
            "sha256d(raw)",
            "but the nodes call it",
        ),
        (
            ".scriptPubKey.hex",
            ".scriptPubKey.asm",
            "must spell owners",
        ),
        ("raw({{ owner }})", "raw(51)", "does not use `owner`"),
    ] {
        changed(old, new).call(&["test"]).assert(1, &[why]);
    }
}
