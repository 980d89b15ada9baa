//! Secrets in the forms that messages give them.

use super::*;

fn shown(secrets: &[&str], text: &str) -> String {
    let mut known = Secrets::new();
    for secret in secrets {
        known.add(secret);
    }
    starred(text, known.find(text, LAYERS_MAX)).into_owned()
}

const QUOTINGS: [fn(&str) -> String; 9] = [
    str::to_owned,
    |text| format!("'{}'", text.replace('\'', r"'\''")),
    |text| format!("'{}'", text.replace('\'', r#"'"'"'"#)),
    |text| Value::from(text).to_string(),
    |text| {
        let escape = |unit: u16| match char::from_u32(unit.into()) {
            Some(plain) if plain.is_ascii_alphanumeric() => plain.to_string(),
            _ => format!("\\u{unit:04X}"),
        };
        text.encode_utf16().map(escape).collect()
    },
    |text| format!("{text:?}"),
    |text| text.escape_default().to_string(),
    |text| url::form_urlencoded::byte_serialize(text.as_bytes()).collect(),
    |text| {
        let text = text.replace('&', "&amp;").replace('<', "&lt;");
        text.replace('"', "&quot;").replace('\'', "&#x27;")
    },
];

#[test]
fn a_secret_is_masked_in_any_three_layers_of_quoting() {
    for secret in [
        "HEADTAIL",
        "HEAD's \"TAIL\"",
        "HEAD\\n\\TAIL\\",
        "HEAD\n\t\u{1b}TAIL",
        "HEAD+ü/🦀=TAIL",
        "HEAD%41&amp;<TAIL",
        "'HEAD TAIL'",
    ] {
        for inner in QUOTINGS {
            for middle in QUOTINGS {
                for outer in QUOTINGS {
                    let text = outer(&middle(&format!("left {} right", inner(secret))));
                    let shown = shown(&[secret], &text);
                    let has = |word| shown.contains(word);
                    assert!(!has("HEAD") && !has("TAIL"), "{secret:?}: {shown}");
                    assert!(has("left") && has("right"), "{secret:?}: {shown}");
                }
            }
        }
    }
}

#[test]
fn a_secret_that_was_cut_off_is_masked() {
    let secret = "horse\"battery-staple-correct";
    for (text, expected) in [
        ("got hors ..", "got *** .."),
        ("got horse\\\"bat ..", "got *** .."),
        ("got horse%2 ..", "got ***%2 .."),
        ("got `horse\"battery-sta`", "got `***`"),
        ("a horse, of course", "a horse, of course"),
    ] {
        assert_eq!(shown(&[secret], text), expected);
    }
    let other = "http://127.0.0.1:80/health";
    assert_eq!(shown(&["http://127.0.0.1:80/KEY"], other), other);
}

#[test]
fn each_line_of_a_secret_is_masked_by_itself() {
    let text = "  | first-line\n  | second-line";
    let secret = "first-line\nsecond-line\n";
    assert_eq!(shown(&[secret], text), "  | ***\n  | ***");
}

#[test]
fn overlapping_secrets_leave_no_part_of_each_other() {
    assert_eq!(shown(&["abc", "abcdef", "efgh"], "<abcdefgh>"), "<***>");
    assert_eq!(shown(&["aab"], "aaab aab"), "a*** ***");
}

#[test]
fn other_text_keeps_its_escapes() {
    let text = "100% é \\u{zz} \\ud83e %C3 %C3%28 &#; &#xffffffff; \\x+1 \"a\\n\" &lt; \\";
    assert_eq!(shown(&["", "a'", "token"], text), text);
    let around = format!("{text}token{text}");
    assert_eq!(shown(&["token"], &around), format!("{text}***{text}"));
}

#[test]
fn json_keeps_its_keys_and_numbers() {
    conceal("4711");
    let mut value = serde_json::json!({"4711": [4711, "pin 4711"]});
    mask_json(&mut value);
    assert_eq!(value.to_string(), r#"{"4711":[4711,"pin ***"]}"#);
}

#[test]
fn a_short_cookie_is_masked_only_after_its_name() {
    received::conceal_named("lang", "en");
    for (text, expected) in [
        ("Cookie: a=b; lang=en", "Cookie: a=b; lang=***"),
        (
            "Set-Cookie: lang=en; Path=/",
            "Set-Cookie: lang=***; Path=/",
        ),
        (r#"{"lang": "en"}"#, r#"{"lang": "***"}"#),
        (r#""a\nLang: \"en\"""#, r#""a\nLang: \"***\"""#),
        ("/?next=%3Flang%3Den", "/?next=%3Flang%3D***"),
    ] {
        assert_eq!(masked(text), expected);
    }
    let other = "then en, /en/ü, slang=en, lang=end";
    assert_eq!(masked(other), other);
}

#[test]
fn a_cookie_changes_a_source_file_only_in_a_line_about_cookies() {
    received::conceal_named("user", "customer");
    assert_eq!(masked("hello, customer"), "hello, ***");
    assert_eq!(
        received::masked_source("POST /?user=customer\nSet-Cookie: user=customer"),
        "POST /?user=customer\nSet-Cookie: user=***"
    );
}
