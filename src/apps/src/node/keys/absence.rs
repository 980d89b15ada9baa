//! Whether an error with a successful status says that a key is missing. In doubt it does not, so that the read is unknown.

use serde_json::Value;

const FIELDS: &str =
    "code codename err errmsg error errorcode errormessage errors message msg reason";
/// Without spaces and apostrophes.
const DENIALS: &str = "absent missing nokey nonexistent norecord norows nosuch notexist notfound novalue ntexist unknownkey";
/// What a client asks for.
const SUBJECTS: &str =
    "document entry item key log message object queue record row rows stream topic value";
/// What a node needs in order to answer.
const PARTS: &str =
    "api backend database host leader method peer quorum replica session shard table upstream";
/// The words of a denial that names no subject.
const BARE: &str = "absent does doesn err error exist exists found missing not notfound t";

pub(super) fn is_stated(body: &str, key: &str) -> bool {
    let message = message_of(&serde_json::from_str(body).unwrap_or_default());
    let is_key = |it: &&str| it.trim_end_matches('.') == key;
    let (keys, rest): (Vec<_>, Vec<_>) =
        message.split([' ', '/', ':', '"', '\'']).partition(is_key);
    let words = words_of(&rest.join(" "));
    let has_any = |list| words.iter().any(|it| is_in(list, it));
    let joined = words.concat();
    // "key not found in the database" is about the key.
    let is_of_part = PARTS.split(' ').any(|part| {
        DENIALS.split(' ').chain(["doesn"]).any(|it| {
            joined.contains(&format!("{part}{it}")) || joined.contains(&format!("{it}{part}"))
        })
    });
    let is_about_key = !keys.is_empty()
        || has_any(SUBJECTS) && !has_any("file")
        || words.iter().all(|it| is_in(BARE, it));
    DENIALS.split(' ').any(|it| joined.contains(it)) && is_about_key && !is_of_part
}

fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|it| it == word)
}

fn message_of(value: &Value) -> String {
    match value {
        Value::String(text) => format!("{text} "),
        Value::Array(all) => all.iter().map(message_of).collect(),
        Value::Object(fields) => {
            let fields = fields
                .iter()
                .filter(|it| is_in(FIELDS, &words_of(it.0).concat()));
            fields.map(|it| message_of(it.1)).collect()
        }
        _ => String::new(),
    }
}

/// In lower case, also those of `ErrNoKey`.
fn words_of(text: &str) -> Vec<String> {
    let is_one_word = |one: &u8, next: &u8| {
        one.is_ascii_alphabetic() && next.is_ascii_lowercase()
            || one.is_ascii_uppercase() && next.is_ascii_uppercase()
    };
    let words = text
        .as_bytes()
        .chunk_by(is_one_word)
        .filter(|it| it[0].is_ascii_alphabetic());
    words
        .map(|it| String::from_utf8_lossy(it).to_lowercase())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_error_about_the_key_states_its_absence() {
        for (error, expected) in [
            ("404 not found", true),
            ("ErrNoKey", true),
            ("KEY_NOT_FOUND", true),
            ("Key doesn't exist", true),
            ("No record found", true),
            ("key not found in database", true),
            ("open /data/k-1: no such file or directory", true),
            ("open /data/12.log: no such file or directory", false),
            ("get http://db/k-1: lookup db: no such host", false),
            ("no such table: kv", false),
            ("missing API key", false),
            ("segment not found", false),
            ("key is locked", false),
        ] {
            let body = serde_json::json!({ "error": error }).to_string();
            assert_eq!(is_stated(&body, "k-1"), expected, "{error}");
        }
    }
}
