//! What Logos derives by Poseidon2 over BN254. Field elements are written as little-endian bytes.

use ark_bn254::Fr;
use ark_ff::{BigInteger as _, PrimeField as _};
use taceo_poseidon2::bn254::t3::permutation;

use super::mantle::Bytes32;

/// The ZK key that `seed` gives: the secret one, and the public one.
pub(super) fn key_pair(seed: &[u8]) -> [Bytes32; 2] {
    let secret = element(seed);
    [
        secret,
        permutation(&[element(b"KDF"), secret, Fr::default()])[0],
    ]
    .map(bytes)
}

/// The digest of a list of numbers and tags.
pub(super) fn digest(items: &[&[u8]]) -> Bytes32 {
    let items = items.iter().map(|it| element(it)).chain([Fr::from(1)]);
    let state = items.fold([Fr::default(); 3], |[a, b, c], item| {
        permutation(&[a + item, b, c])
    });
    bytes(state[0])
}

/// The bytes as a number, modulo the size of the field.
fn element(bytes: &[u8]) -> Fr {
    Fr::from_le_bytes_mod_order(bytes)
}

fn bytes(element: Fr) -> Bytes32 {
    element
        .into_bigint()
        .to_bytes_le()
        .try_into()
        .expect("it has 32 bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_secrets_one_and_two_have_the_public_keys_that_a_node_gives() {
        assert_eq!(
            [1, 2].map(|secret| hex::encode(key_pair(&[secret])[1])),
            [
                "a8d6df7eb8e6b11730dfa078af662399c1f2af78bd613d672a38acf9cb341e2a",
                "8349bc56b7182f8c7dd0608ca983b26a48f8a817c696e05e163e7f1aa79c290b",
            ]
        );
    }
}
