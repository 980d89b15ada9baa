//! Offsets: the positions of messages in a log.

use std::{cmp::Ordering, fmt, str::FromStr};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::Value;
use smol_str::{SmolStr, ToSmolStr as _};

/// Without the full stop: as a fraction, 0.1 follows 0.09.
const SEPARATORS: [char; 4] = ['-', ':', '/', '_'];

/// The position of a message: a number, or numbers with one of `-:/_` between them, as in `17-3`. They are compared number by number.
#[derive(Debug, Clone)]
pub struct Offset {
    text: SmolStr,
    /// Whether it came as a number of JSON, and so goes back as one.
    is_number: bool,
}

impl Offset {
    /// Reads the offset of a send, for which a negative number means that it is not known.
    pub(crate) fn unless_negative<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Self>, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let number = value.as_i64().or_else(|| value.as_str()?.parse().ok());
        if number.is_some_and(i64::is_negative) {
            return Ok(None);
        }
        Option::deserialize(value).map_err(D::Error::custom)
    }

    /// Its numbers, of any size, in a form that compares as they do.
    fn parts(&self) -> impl Iterator<Item = (usize, &str)> {
        let parts = self.text.split(SEPARATORS);
        let digits = parts.map(|it| it.trim_start_matches('0'));
        digits.map(|it| (it.len(), it))
    }
}

impl From<u64> for Offset {
    fn from(number: u64) -> Self {
        Self {
            text: number.to_smolstr(),
            is_number: true,
        }
    }
}

impl FromStr for Offset {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let is_digits = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit());
        if !text.split(SEPARATORS).all(is_digits) {
            return Err(format!(
                "{text:?} is no offset; expected a whole number, or numbers as in \"17-3\""
            ));
        }
        Ok(Self {
            text: text.into(),
            is_number: false,
        })
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Ord for Offset {
    fn cmp(&self, other: &Self) -> Ordering {
        self.parts().cmp(other.parts())
    }
}

impl PartialOrd for Offset {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Offset {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Offset {}

impl Serialize for Offset {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.text.parse() {
            Ok(number) if self.is_number => serializer.serialize_u64(number),
            _ => serializer.serialize_str(&self.text),
        }
    }
}

impl<'de> Deserialize<'de> for Offset {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let offset = match Value::deserialize(deserializer)? {
            Value::String(text) => text.parse(),
            other => other.as_u64().map(Self::from).ok_or_else(|| {
                format!("{other} is no offset; expected a whole number of 64 bits, or a string")
            }),
        };
        offset.map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_compared_by_their_numbers() {
        let rising = [
            "0",
            "9",
            "9-0",
            "9-2",
            "9-10",
            "10",
            "99999999999999999999999",
        ];
        let rising = rising.map(|it| it.parse::<Offset>().unwrap());
        assert!(rising.is_sorted_by(|one, next| one < next));
        assert_eq!("007".parse(), Ok(Offset::from(7)));
        for invalid in ["", "-1", "1--", "0.09", "0/16B3", "1; drop"] {
            assert!(invalid.parse::<Offset>().is_err(), "{invalid}");
        }
    }
}
