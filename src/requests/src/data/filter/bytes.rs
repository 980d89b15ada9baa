//! Functions on bytes that jq lacks. Some nodes list whole transactions, whose ids are their hashes.

use jaq_core::{
    Error, RunPtr,
    data::JustLut,
    native::{Fun, bome, run, v},
};
use jaq_json::Val;
use sha2::{Digest as _, Sha256};

pub(super) fn functions() -> impl Iterator<Item = Fun<JustLut<Val>>> {
    let all: [(&str, RunPtr<JustLut<Val>>); 4] = [
        ("fromhex", |(_, input)| bome(from_hex(&input))),
        ("tohex", |(_, input)| bome(bytes(&input).map(to_hex))),
        ("sha256", |(_, input)| {
            bome(bytes(&input).map(Sha256::digest).map(to_hex))
        }),
        ("blake2b256", |(_, input)| {
            let hash = |bytes| blake2b_simd::Params::new().hash_length(32).hash(bytes);
            bome(bytes(&input).map(hash).map(to_hex))
        }),
    ];
    all.into_iter()
        .map(|(name, function)| run::<JustLut<Val>>((name, v(0), function)))
}

fn bytes(input: &Val) -> Result<&[u8], Error<Val>> {
    match input {
        Val::BStr(bytes) | Val::TStr(bytes) => Ok(bytes),
        other => Err(Error::str(format!("expected a string, not {other}"))),
    }
}

fn from_hex(input: &Val) -> Result<Val, Error<Val>> {
    let text = bytes(input)?;
    hex::decode(text.trim_prefix(b"0x"))
        .map(Val::utf8_str)
        .map_err(|_| Error::str(format!("expected pairs of hexadecimal digits, not {input}")))
}

fn to_hex(bytes: impl AsRef<[u8]>) -> Val {
    hex::encode(bytes).into()
}
