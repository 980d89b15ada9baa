//! Schemas from reflection and from `.proto` files.

use std::fs;

use protox::{file::File, prost::Message as _};
use trellis_requests::grpc;

use super::{
    MISTAKE, PASSED,
    calls::GET,
    scripted::{Node, Reply, any, describe, field, integer, is_reflection, nested},
};

fn descriptor(name: &str, source: &str) -> Vec<u8> {
    let file = File::from_source(name, source).unwrap();
    file.file_descriptor_proto().encode_to_vec()
}

/// A node that describes `files`, and whose methods return their request.
fn echoing(files: Vec<(&'static str, Vec<u8>)>) -> Node {
    Node::new(move |head, message| {
        if is_reflection(head) {
            return describe(&files, message);
        }
        Reply::default().message(&[message.to_vec()]).ok()
    })
}

/// The descriptor of a file of the edition 2023 with these `features`. Its message `Item` has
/// `int32 count = 1`, `repeated int32 sizes = 2`, `Item part = 3`, `map<string, Item> kinds = 4`
/// and `Grade grade = 5`, and the first three have the features `of_fields`.
fn edition(features: &[Vec<u8>], of_fields: &[Vec<u8>]) -> Vec<u8> {
    const INT32: u64 = 5;
    const STRING: u64 = 9;
    const MESSAGE: u64 = 11;
    const ENUM: u64 = 14;
    let declare = |name: &str, number, kind, more: &[Vec<u8>]| {
        nested(
            2,
            &[
                field(1, name),
                integer(3, number),
                integer(5, kind),
                more.concat(),
            ],
        )
    };
    let own = || nested(8, &[nested(21, of_fields)]);
    let repeated = || integer(4, 3);
    let item = || field(6, ".store.Item");
    let entry = [
        field(1, "KindsEntry"),
        declare("key", 1, STRING, &[]),
        declare("value", 2, MESSAGE, &[item()]),
        nested(7, &[integer(7, 1)]),
    ];
    let message = [
        field(1, "Item"),
        declare("count", 1, INT32, &[own()]),
        declare("sizes", 2, INT32, &[repeated(), own()]),
        declare("part", 3, MESSAGE, &[item(), own()]),
        declare(
            "kinds",
            4,
            MESSAGE,
            &[repeated(), field(6, ".store.Item.KindsEntry")],
        ),
        declare("grade", 5, ENUM, &[field(6, ".store.Grade")]),
        nested(3, &entry),
    ];
    let grade = [
        field(1, "Grade"),
        nested(2, &[field(1, "GOOD"), integer(2, 1)]),
    ];
    let get = [
        field(1, "Get"),
        field(2, ".store.Item"),
        field(3, ".store.Item"),
    ];
    let file = [
        field(1, "store.proto"),
        field(2, "store"),
        nested(4, &message),
        nested(5, &grade),
        nested(6, &[field(1, "Store"), nested(2, &get)]),
        nested(8, &[nested(50, features)]),
        field(12, "editions"),
        integer(14, 1000),
    ];
    file.concat()
}

#[test]
fn the_features_of_an_edition_decide_how_fields_are_encoded() {
    let defaults = [integer(1, 1), integer(3, 1), integer(5, 1)];
    let changed = [integer(1, 2), integer(3, 2), integer(5, 2)];
    // An explicit 0, a packed list and a message with a length; then no 0, single items and a
    // group.
    let with_defaults: &[u8] = &[0x08, 0, 0x12, 2, 4, 5, 0x1a, 0];
    let with_changes: &[u8] = &[0x10, 4, 0x10, 5, 0x1b, 0x1c];
    for (file, expected, has_count) in [
        (edition(&[], &[]), with_defaults, false),
        (edition(&changed, &[]), with_changes, true),
        (edition(&[], &changed), with_changes, true),
        (edition(&changed, &defaults), with_defaults, false),
    ] {
        let node = Node::new(move |head, message| {
            if is_reflection(head) {
                return describe(&[("store.", file.clone())], message);
            }
            assert_eq!(message, expected);
            let kind = nested(4, &[field(1, "a"), nested(2, &[integer(5, 1)])]);
            Reply::default()
                .message(&[message.to_vec(), kind, integer(5, 9)])
                .ok()
        });
        let steps = [
            r#"SEND grpc store.Store/Get: {"count": 0, "sizes": [4, 5], "part": {}}"#,
            "the answer has `[.count, .sizes, .grade] == [0, [4, 5], 9]`",
            "the answer has /kinds/a/grade = GOOD",
            &format!("the answer has `.part | has(\"count\")` = {has_count}"),
        ];
        node.check_with("", &steps, 0, PASSED);
    }
}

#[test]
fn an_unknown_syntax_is_refused() {
    let file = [edition(&[], &[]), field(12, "proto9")].concat();
    echoing(vec![("store.", file)]).check_with("", &[GET], 1, &["unknown syntax", MISTAKE]);
}

#[test]
fn the_node_is_asked_for_the_type_of_an_any_in_a_request() {
    let coupon = "syntax = 'proto3'; package other; message Coupon { string code = 1; }";
    let node = echoing(vec![("other.Coupon", descriptor("other.proto", coupon))]);
    let coupon = r#"{"extra": {"@type": "types/other.Coupon", "code": "spring"}}"#;
    let steps = [
        &format!("SEND grpc store.Store/Get: {coupon}"),
        "the answer has /extra/code = spring",
        r#"SEND grpc store.Store/Get: {"extra": {"@type": "types/google.rpc.ErrorInfo", "reason": "LATE"}}"#,
        "the answer has /extra/reason = LATE",
    ];
    node.check(&steps, 0, PASSED);

    let misspelt = r#"{"extra": {"@type": "types/other.Cupon"}}"#;
    let misspelt = format!("SEND grpc store.Store/Get: {misspelt}");
    node.check(&[&misspelt], 1, &["spelling of other.Cupon", MISTAKE]);
}

#[test]
fn a_type_of_the_node_may_import_the_standard_details() {
    let standard =
        "syntax = 'proto3'; package google.rpc; message ErrorInfo { string reason = 1; }";
    let custom = "syntax = 'proto3'; package other; import 'details.proto'; import 'absent.proto';
        message Refusal { google.rpc.ErrorInfo cause = 1; }";
    let files = [
        ("details.proto", descriptor("details.proto", standard)),
        ("other.Refusal", descriptor("other.proto", custom)),
    ];
    let node = Node::new(move |head, message| {
        if is_reflection(head) {
            return describe(&files, message);
        }
        Reply::default().abort(&[
            any(3, "google.rpc.RequestInfo", &[field(1, "r7")]),
            any(3, "other.Refusal", &[nested(1, &[field(1, "LATE")])]),
        ])
    });
    let steps = [
        "I send grpc store.Store/Get to WEB, expecting ABORTED",
        "the answer has /details/0/requestId = r7",
        "the answer has /details/1/cause/reason = LATE",
    ];
    node.check(&steps, 0, PASSED);
}

const MONEY: &[u8] = b"syntax = 'proto3'; package bank; message Money { int64 cents = 1; }";

/// A file with the method `store.Store/Get`, after `head`, whose message has these `fields`.
fn store(head: &str, fields: &str) -> Vec<u8> {
    let service = "service Store { rpc Get(Item) returns (Item); }";
    format!("syntax = 'proto3';\npackage store;\n{head}\n{service}\nmessage Item {{ {fields} }}")
        .into()
}

/// Compiles `protos` in a folder with these `files`, and looks for `store.Store/Get`.
fn compile(files: &[(&str, &[u8])], protos: &[&str]) -> Result<(), String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    let paths: Vec<_> = protos.iter().map(|it| folder.path().join(it)).collect();
    let schema = grpc::client().unwrap().compile(&paths)?;
    assert!(schema.method("/store.Store/Get").unwrap().is_some());
    Ok(())
}

#[test]
fn the_text_of_a_file_is_read_like_protoc_reads_it() {
    let text = String::from_utf8(store("", ""))
        .unwrap()
        .replace('\n', "\r\n");
    let file = [
        &b"\xef\xbb\xbf// Gr\xf6\xdfe\r\n/* \xff */"[..],
        text.as_bytes(),
    ]
    .concat();
    compile(&[("store.proto", &file)], &["store.proto"]).unwrap();
}

#[test]
fn a_file_is_compiled_once_however_it_is_reached() {
    for import in ["bank/money.proto", "vendor/bank/money.proto"] {
        let file = store(&format!("import '{import}';"), "bank.Money price = 1;");
        let files = [
            ("api/store.proto", &*file),
            ("api/vendor/bank/money.proto", MONEY),
            ("copy/bank/money.proto", MONEY),
        ];
        compile(&files, &["api", "api/vendor"]).unwrap();
        compile(&files, &["api/vendor", "api", "copy", "api/store.proto"]).unwrap();
    }
}

#[test]
fn copies_of_the_built_in_files_are_ignored() {
    let file = store(
        "import 'google/protobuf/empty.proto';",
        "google.protobuf.Empty none = 1;",
    );
    let files = [
        ("api/store.proto", &*file),
        ("api/include/google/protobuf/empty.proto", b"newer syntax"),
        (
            "api/include/google/protobuf/go_features.proto",
            b"newer syntax",
        ),
    ];
    compile(&files, &["api"]).unwrap();
    compile(&files, &["api", "api/include"]).unwrap();
}

#[test]
fn public_imports_are_passed_on_but_may_not_form_a_cycle() {
    let file = store("import 'a.proto';", "bank.Money price = 1;");
    let mut files = [
        ("store.proto", &*file),
        (
            "a.proto",
            b"import public 'absent.proto'; import public 'b.proto';",
        ),
        ("b.proto", b"import public 'c.proto';"),
        ("c.proto", MONEY),
    ];
    compile(&files, &["store.proto"]).unwrap();
    files[3].1 = b"import public 'a.proto';";
    let error = compile(&files, &["store.proto"]).unwrap_err();
    assert!(error.contains("imports itself"), "{error}");
}

#[test]
fn an_import_may_be_missing_unless_a_message_needs_it() {
    let head = "import 'rules.proto'; import 'google/protobuf/descriptor.proto';
        option (rules.all) = true;
        extend google.protobuf.FieldOptions { rules.Rule own = 50000; }
        enum Size { option allow_alias = true; option (rules.e) = 1; S = 0; SMALL = 0 [(rules.v) = 1]; }
        service Admin { option (rules.s) = 1; rpc Drop(Item) returns (Item) { option (rules.m) = { a: 1 }; } }";
    let fields = "option (rules.o) = 1; oneof id { option (rules.one) = 1; string name = 1 [(rules.f).min = 1]; }";
    compile(&[("store.proto", &store(head, fields))], &["store.proto"]).unwrap();

    let file = store("import 'bank/money.proto';", "bank.Money price = 1;");
    let error = compile(&[("store.proto", &file)], &["store.proto"]).unwrap_err();
    for part in [
        "store.proto:5:",
        "bank.Money",
        "missing: bank/money.proto",
        "`protos`",
    ] {
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn a_file_of_an_edition_is_refused_with_advice() {
    let file = b"// Stock\nedition = \"2023\";\nmessage Item { string name = 1; }";
    let error = compile(&[("store.proto", file)], &["store.proto"]).unwrap_err();
    assert!(
        error.contains("store.proto declares an `edition`"),
        "{error}"
    );
}
