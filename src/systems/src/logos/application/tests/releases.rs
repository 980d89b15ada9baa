//! The shipped application file with the files of each release. A shell stands in for its program.

use serde_json::Value;
use trellis_bootstrap::Document;

use super::*;
use crate::logos::mantle::{Note, Op, note_id};

const RULES: &str = "security_param: 3, slot_activation_coeff: {numerator: 1, denominator: 2}, sdp_config: {min_stake: {threshold: 7000000000}}";

/// The files of the first of three nodes, of which two are Blend providers. The program writes `config`, and `check` is its check.
fn files(config: &str, deployment: &str, check: &str) -> [String; 2] {
    let write = format!("['-c', 'echo \"$0\" >node.yaml', {config:?}] #");
    let text = crate::logos::FILE
        .replace("logos-blockchain-node", "sh")
        .replace("\"logos-deployment.yaml\"", &format!("{deployment:?}"))
        .replace("node_config_args =", &format!("node_config_args = {write}"))
        .replace(
            "check_config_args =",
            &format!("check_config_args = ['-c', {check:?}] #"),
        );
    let app = LogosApp::new(AppFile::parse(Path::new("logos.toml"), &text).unwrap());
    let options = ChainOptions {
        nodes: [1, 2, 3].map(|index| plan(index, true).name).into(),
        blend_providers: Some(2),
        ..ChainOptions::default()
    };
    let app = LogosPort::new(app).deploy(&options).unwrap().application();
    let mut node = plan(1, true);
    let port = node.port(P2P).unwrap().clone();
    node.ports.insert("blend".parse().unwrap(), port);
    [CONFIG, DEPLOYMENT].map(|path| file(&*app, path, &node, &[]).unwrap())
}

/// A deployment file without eras and one with them, whose genesis block has an operation with this `payload`.
fn layouts(payload: &str) -> [String; 2] {
    let block = format!(
        "genesis_block: {{header: {{body_root: x}}, transactions: [{{mantle_tx: {{ops: [{{payload: {{{payload}}}}}]}}}}]}}"
    );
    [
        format!("time: {{slot_duration: '1.0'}}\ncryptarchia: {{{RULES}, {block}}}\n"),
        format!(
            "eras:\n  0: !V1 {{time: {{slot_duration_in_seconds: 1}}, cryptarchia: {{{RULES}}}}}\n{block}\n"
        ),
    ]
}

/// Asserts that the `field` of both declarations names a note of the minimum stake, and that all nodes own the same.
fn assert_declarations(deployment: &str, field: &str, min_stake: u64) {
    let (_, ops) = deployment.split_once("{ops: ").unwrap();
    let mut values = serde_json::Deserializer::from_str(ops).into_iter::<Value>();
    let ops = values.next().unwrap().unwrap();
    let note = |note: &Value| Note {
        value: note["value"].as_u64().unwrap(),
        pk: note["pk"].as_str().unwrap().to_owned(),
    };
    let outputs = ops[0]["payload"]["outputs"].as_array().unwrap();
    let notes: Vec<Note> = outputs.iter().map(note).collect();
    let transfer = Op::Transfer {
        inputs: Vec::new(),
        outputs: notes.clone(),
    };
    let id = |index: usize| hex::encode(note_id(&transfer, index, &notes[index]).unwrap());
    for declaration in [&ops[2]["payload"], &ops[3]["payload"]] {
        let named = (0..notes.len()).find(|index| declaration[field] == id(*index));
        let named = &notes[named.unwrap_or_else(|| panic!("{field} in {declaration}"))];
        assert_eq!(named.value, min_stake);
        assert_eq!(declaration["zk_id"], named.pk);
    }
    let owned = |node: usize| -> u64 {
        let own = notes.iter().filter(|it| it.pk == notes[node].pk);
        own.map(|it| it.value).sum()
    };
    assert_eq!([owned(1), owned(2)], [owned(0); 2]);
}

#[test]
fn a_declaration_locks_the_minimum_stake_by_the_name_that_the_release_uses() {
    for field in ["locked_note_id", "service_note_id"] {
        let only_that = format!("grep -q {field} deployment.yaml");
        for (payload, check) in [
            (&*format!("{field}: x"), "true"),
            ("inputs: []", &only_that),
        ] {
            for deployment in layouts(payload) {
                let [_, deployment] = files("a: 1", &deployment, check);
                assert_declarations(&deployment, field, 7_000_000_000);
            }
        }
    }
}

#[test]
fn a_release_with_mnemonic_wallets_gets_static_keys() {
    let written = "kms: {backend: {mnemonic: a b, static_keys: {}}}\nblend: {non_ephemeral_signing_key_id: !Static x}";
    let [config, _] = files(written, &layouts("")[1], "true");
    for gone in [
        " keys:",
        "{keys:",
        "known_keys",
        "funding_pk",
        "voucher_master",
    ] {
        assert!(!config.contains(gone), "{gone} in {config}");
    }
    let parsed = Document::parse(&config).unwrap();
    let key = parsed.scalar("blend.core.zk.secret_key_kms_id").unwrap();
    assert!(parsed.has(&format!("kms.backend.static_keys.{key}")));
    assert!(parsed.has(&format!("wallet.static_keys.{key}")));
    assert!(config.contains("signing_key_id: !Static '"), "{config}");
}

#[test]
#[ignore = "set TRELLIS_TEST_LOGOS_RECORDED to a folder with the recording of a Logos node, and pass --ignored"]
fn the_recorded_files_keep_their_names() {
    let folder = std::env::var("TRELLIS_TEST_LOGOS_RECORDED").unwrap();
    let read = |name| std::fs::read_to_string(format!("{folder}/configs/{name}.yaml")).unwrap();
    for name in ["deployment", "deployment-blend"] {
        let [config, deployment] = files(&read("founder"), &read(name), "true");
        assert_declarations(&deployment, "locked_note_id", 1);
        assert!(!config.contains("static_keys"), "{config}");
    }
}

#[test]
fn a_kind_whose_program_is_only_in_its_image_shares_the_first_release() {
    let kinds = "kinds.boxed = { image = 'node:2', program = '/only/in/the/image' }
        kinds.installed = { image = 'node:2', program = 'sh' }";
    let text = crate::logos::FILE.replace("kinds = { validator = {}, executor = {} }", kinds);
    let app = LogosApp::new(AppFile::parse(Path::new("logos.toml"), &text).unwrap());
    let kinds: Vec<_> = app.release_kinds().map(ToString::to_string).collect();
    assert_eq!(kinds, ["installed"]);
}
