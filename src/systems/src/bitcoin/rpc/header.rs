//! Checks that a header belongs to its block id.
//!
//! The id of a block is the reversed double SHA-256 of its first 80 bytes, for Bitcoin and Litecoin. The
//! proof of work is not checked.

use sha2::{Digest as _, Sha256};
use trellis_chain::BlockId;

const HEADER_BYTES: usize = 80;
/// The bytes with the id of the parent.
const PARENT: std::ops::Range<usize> = 4..36;

/// The problem with `raw`, a header in hexadecimal digits, as the header of `id` with the parent `parent`.
pub(super) fn forged(id: BlockId, parent: BlockId, raw: &str) -> Option<String> {
    let Some(bytes) = from_hex(raw) else {
        return Some(format!("the header is not {HEADER_BYTES} bytes long"));
    };
    let hash = reversed(&Sha256::digest(Sha256::digest(&bytes)));
    if hash != id {
        return Some(format!("the hash of the header is {hash}"));
    }
    let named = reversed(&bytes[PARENT]);
    (named != parent).then(|| format!("the parent in the header is {named}"))
}

fn reversed(bytes: &[u8]) -> BlockId {
    let mut id: [u8; 32] = bytes.try_into().expect("hashes have 32 bytes");
    id.reverse();
    BlockId::from_bytes(id)
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digits = text.as_bytes().chunks(2);
    let bytes = digits.map(|two| u8::from_str_radix(std::str::from_utf8(two).ok()?, 16).ok());
    let bytes: Vec<u8> = bytes.collect::<Option<_>>()?;
    // Merged mining appends its proof.
    Some(bytes.get(..HEADER_BYTES)?.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of a litecoind on regtest, at height 104.
    const RAW: &str = "00000020d05d6705044b5341a598c0dca192552ffc546c4a252cc201c21496787cfd6dd5e801334a04a022c824f4849cad37dc95647e65c710a6829ef614e841ccf667706476016bffff7f2000000000";
    const ID: &str = "985943770b8cc87735b67e2cbd43a4d7f9bc49f49a37f3a8c90b47374a99ac56";
    const PARENT_ID: &str = "d56dfd7c789614c201c22c254a6c54fc2f5592a1dcc098a541534b0405675dd0";

    #[test]
    fn a_header_must_hash_to_its_id_and_name_its_parent() {
        let (id, parent) = (ID.parse().unwrap(), PARENT_ID.parse().unwrap());
        assert_eq!(forged(id, parent, RAW), None);

        let changed = RAW.replace("6476016b", "6476016c");
        let why = |parent, raw| forged(id, parent, raw).unwrap();
        assert!(why(id, RAW).starts_with("the parent in the header is d56d"));
        assert!(why(parent, &changed).starts_with("the hash of the header is "));
        assert_eq!(why(parent, "00"), "the header is not 80 bytes long");
    }
}
