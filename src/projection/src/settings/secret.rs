//! Secrets: settings that never appear in a log.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Deserializer, de::Error};
use serde_json::Value;

use crate::types::TenantId;

/// A string that is not shown.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Secret(pub(crate) String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// Tokens of queries, each with its tenant.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Tokens(pub(crate) BTreeMap<String, TenantId>);

/// An object, or a string such as `token=tenant,other=tenant`. Errors do not quote it.
impl<'de> Deserialize<'de> for Tokens {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let pair = |token: &str, tenant: &str| {
            let is_valid = !token.is_empty() && !token.contains(char::is_whitespace);
            is_valid.then(|| (token.to_owned(), tenant.into()))
        };
        let tokens: Option<BTreeMap<String, TenantId>> = match Value::deserialize(from)? {
            Value::Object(members) => members
                .iter()
                .map(|(token, tenant)| pair(token, tenant.as_str()?))
                .collect(),
            Value::String(text) => text
                .split(',')
                .map(|token| {
                    let (token, tenant) = token.trim().split_once('=')?;
                    pair(token, tenant)
                })
                .collect(),
            _ => None,
        };
        tokens
            .map(Self)
            .ok_or_else(|| D::Error::custom("expected tokens with their tenants: token=tenant"))
    }
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} tokens", self.0.len())
    }
}
