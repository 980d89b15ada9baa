//! The state of a node's chain, in the formats of all releases of `/cryptarchia/info`.
//!
//! | release | shape |
//! | --- | --- |
//! | up to 0.1 | all fields in one object, with `mode` |
//! | 0.2.0 | `cryptarchia_info`, and `mode` beside it |
//! | from 0.2.1 on | `cryptarchia_info` with `state`, and `phase` beside it |

use serde::Deserialize;
use serde_json::Value;
use trellis_chain::{BlockId, Head, Mode, SourceErrorKind, http::decode};

/// `GET /cryptarchia/info`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogosInfo {
    /// The last irreversible block.
    pub lib: BlockId,
    /// Its slot, if the node reports it.
    pub lib_slot: Option<u64>,
    /// The last block of the chain.
    pub tip: BlockId,
    /// The slot of the tip.
    pub slot: u64,
    /// The height of the tip.
    pub height: u64,
    /// The reported mode.
    pub mode: Mode,
    /// The phase of a starting node, such as `InitialBlockDownload`.
    pub phase: Option<String>,
}

#[derive(Deserialize)]
struct Chain {
    lib: BlockId,
    lib_slot: Option<u64>,
    tip: BlockId,
    slot: u64,
    height: u64,
    #[serde(default, alias = "mode")]
    state: Option<String>,
}

#[derive(Deserialize)]
struct Nested {
    cryptarchia_info: Chain,
    phase: Option<String>,
    /// A mode, or `{"Started": mode}`.
    mode: Option<Value>,
}

impl LogosInfo {
    pub(super) fn read(json: &[u8]) -> Result<Self, SourceErrorKind> {
        let is_nested = decode::<Value>(json)?.get("cryptarchia_info").is_some();
        let (chain, phase, mode) = if is_nested {
            let nested: Nested = decode(json)?;
            (nested.cryptarchia_info, nested.phase, nested.mode)
        } else {
            (decode(json)?, None, None)
        };
        let started = mode
            .as_ref()
            .map(|mode| mode.get("Started").unwrap_or(mode));
        let mode = started.and_then(Value::as_str).or(chain.state.as_deref());
        let mode = match (phase.as_deref(), mode) {
            (Some("AwaitingGenesisTime"), _) | (_, Some("AwaitingStart")) => Mode::Waiting,
            (_, Some("Online")) => Mode::Online,
            (_, Some("Bootstrapping")) => Mode::Bootstrapping,
            (_, Some(other)) => Mode::Other(other.to_owned()),
            (_, None) => {
                let (path, reason) = ("mode".to_owned(), "missing mode or state".to_owned());
                return Err(SourceErrorKind::UnexpectedAnswer { path, reason });
            }
        };
        Ok(Self {
            lib: chain.lib,
            lib_slot: chain.lib_slot,
            tip: chain.tip,
            slot: chain.slot,
            height: chain.height,
            mode,
            phase,
        })
    }

    pub(super) fn head(self) -> Head {
        Head {
            tip: self.tip,
            height: self.height,
            finalised: self.lib,
            mode: self.mode,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mode_is_read_from_each_shape() {
        let id = "01".repeat(32);
        let chain = format!(r#""lib":"{id}","tip":"{id}","slot":1,"height":1"#);
        let mode = |json: String| LogosInfo::read(json.as_bytes()).map(|info| info.mode);
        let nested = |state: &str, beside: &str| {
            mode(format!(
                r#"{{"cryptarchia_info":{{{chain}{state}}}{beside}}}"#
            ))
        };

        let flat = mode(format!(r#"{{{chain},"mode":"Online"}}"#));
        assert_eq!(flat.unwrap(), Mode::Online);
        for (state, beside, expected) in [
            ("", r#","mode":"AwaitingStart""#, Mode::Waiting),
            (
                "",
                r#","mode":{"Started":"Bootstrapping"}"#,
                Mode::Bootstrapping,
            ),
            (
                r#","state":"Bootstrapping""#,
                r#","phase":"AwaitingGenesisTime""#,
                Mode::Waiting,
            ),
            (
                r#","state":"Online""#,
                r#","phase":"Following""#,
                Mode::Online,
            ),
            (
                r#","state":"Resting""#,
                "",
                Mode::Other("Resting".to_owned()),
            ),
        ] {
            assert_eq!(nested(state, beside).unwrap(), expected);
        }
        assert!(nested("", "").is_err());
    }
}
