//! Decodes JSON answers; errors contain the path.

use serde::de::DeserializeOwned;

use crate::error::SourceErrorKind;

/// Reads `json`. The content type is ignored, because some nodes send JSON as text.
pub fn decode<T: DeserializeOwned>(json: &[u8]) -> Result<T, SourceErrorKind> {
    // Tracking the path is slow, and most answers are valid.
    serde_json::from_slice(json).or_else(|_| decode_with_path(json))
}

fn decode_with_path<T: DeserializeOwned>(json: &[u8]) -> Result<T, SourceErrorKind> {
    let mut deserializer = serde_json::Deserializer::from_slice(json);
    let unexpected = |path: String, error: serde_json::Error| {
        let reason = error.to_string();
        let reason = reason.split(" at line ").next().unwrap_or(&reason);
        let reason = if error.is_data() {
            reason.to_owned()
        } else {
            let text = String::from_utf8_lossy(json);
            format!(
                "{reason} in {:?}",
                text.chars().take(80).collect::<String>()
            )
        };
        SourceErrorKind::UnexpectedAnswer { path, reason }
    };
    let value = serde_path_to_error::deserialize(&mut deserializer).map_err(|error| {
        let path = error.path().to_string();
        unexpected(path, error.into_inner())
    })?;
    let end = deserializer.end();
    end.map_err(|error| unexpected(".".to_owned(), error))?;
    Ok(value)
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Deserialize)]
    struct Outer {
        #[serde(rename = "list")]
        _list: Vec<Inner>,
    }

    #[derive(Debug, Deserialize)]
    struct Inner {
        #[serde(rename = "value")]
        _value: u64,
    }

    #[test]
    fn an_error_names_the_path_and_the_problem() {
        let error = |json: &str| {
            let error = decode::<Outer>(json.as_bytes()).unwrap_err();
            error.to_string().replace("unexpected answer at ", "")
        };

        assert_eq!(
            error(r#"{"list":[{"value":1},{"value":1.5}]}"#),
            "list[1].value: invalid type: floating point `1.5`, expected u64"
        );
        assert_eq!(
            error(r#"{"list":[{"val":1}]}"#),
            "list[0]: missing field `value`"
        );
        assert_eq!(error("<html>"), r#".: expected value in "<html>""#);
        assert!(error(r#"{"list":[]}{}"#).contains("trailing characters"));
    }
}
