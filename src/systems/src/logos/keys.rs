//! The keys of a Logos chain.
//!
//! Trellis derives them, unless the application file lists ZK keys or has the node program make them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use parking_lot::Mutex;
use ring::{
    rand::SystemRandom,
    signature::{Ed25519KeyPair, KeyPair as _},
};
use serde::{Deserialize, Serialize};
use trellis_apps::AppFile;
use trellis_domain::NodeName;
use trellis_sessions::{StepError, StepResult, chain::AccountRef};

use super::{
    mantle::{Bytes32, decode, hash},
    poseidon,
    program::{self, setting},
};

/// The value by which a template asks for keys.
pub(super) const KEYS: &str = "zk_keys";
/// Keys for wallets that the genesis block does not name. Nodes read their keys when they start.
const SPARE: usize = 10;
/// What comes before an Ed25519 key in a libp2p peer id.
const PEER_ID_PREFIX: [u8; 6] = [0, 0x24, 8, 1, 0x12, 0x20];

/// A ZK key, in hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct KeyPair {
    pub(super) public: String,
    secret: String,
}

/// The purpose of a key. Snapshots store these names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Holder {
    name: String,
    is_stake: bool,
}

/// The keys that an application has. All its chains use the same.
#[derive(Default)]
pub(super) struct KeySupply(Mutex<Vec<KeyPair>>);

/// The ZK keys of one chain.
#[derive(Serialize)]
pub(super) struct ChainKeys(Mutex<Assigned>);

#[derive(Serialize, Deserialize)]
struct Assigned {
    /// By the name of their holder.
    held: BTreeMap<String, KeyPair>,
    /// The names of the holders that are stakes.
    #[serde(default)]
    stakes: BTreeSet<String>,
    spare: Vec<KeyPair>,
}

/// The Ed25519 key of a node.
pub(super) struct NodeKey {
    pub(super) secret: Bytes32,
    pub(super) public: Bytes32,
}

impl KeyPair {
    fn random() -> Self {
        let [secret, public] = poseidon::key_pair(&random()).map(hex::encode);
        Self { public, secret }
    }

    pub(super) fn conceal(&self) {
        readable::conceal(&self.secret);
    }
}

impl Holder {
    pub(super) fn of(account: &AccountRef) -> Self {
        let name = match account {
            AccountRef::Index(index) => format!("account {index}"),
            AccountRef::Node(node) => format!("the wallet of {node}"),
            AccountRef::Sponsor => "the sponsor".to_owned(),
        };
        Self {
            name,
            is_stake: false,
        }
    }

    pub(super) fn stake(node: &NodeName) -> Self {
        Self {
            name: format!("stake of {node}"),
            is_stake: true,
        }
    }

    pub(super) fn reserve(index: usize) -> Self {
        Self {
            name: format!("reserve {index}"),
            is_stake: false,
        }
    }
}

impl KeySupply {
    /// Gives each of `holders` a key of `file`.
    pub(super) fn assign(
        &self,
        file: &AppFile,
        holders: BTreeSet<Holder>,
    ) -> StepResult<ChainKeys> {
        let mut keys = self.0.lock();
        if keys.is_empty() {
            *keys = listed(file)?;
        }
        let args: Vec<String> = setting(file, "key_args")?;
        while keys.len() < holders.len() + SPARE && !args.is_empty() {
            let made = make(file, &args).map_err(|error| {
                error.within(format!("cannot make keys with `{}`", args.join(" ")))
            })?;
            let known = keys.len();
            for pair in made {
                if !keys.contains(&pair) {
                    keys.push(pair);
                }
            }
            if keys.len() == known {
                return Err(StepError::mistake(format!(
                    "`{}` made no new key; it must print or write lines such as `PUBLIC: !Zk SECRET`",
                    args.join(" ")
                )));
            }
        }
        let needed = keys.len().max(holders.len() + SPARE);
        keys.resize_with(needed, KeyPair::random);
        let mut keys = keys.iter().cloned();
        let stakes = holders.iter().filter(|it| it.is_stake);
        let names = holders.iter().map(|it| it.name.clone());
        Ok(ChainKeys(Mutex::new(Assigned {
            held: names.zip(&mut keys).collect(),
            stakes: stakes.map(|it| it.name.clone()).collect(),
            spare: keys.take(SPARE).collect(),
        })))
    }
}

fn listed(file: &AppFile) -> StepResult<Vec<KeyPair>> {
    let pairs: Vec<KeyPair> = setting(file, "key_pairs")?;
    let mut seen = BTreeSet::new();
    for (number, pair) in (1..).zip(&pairs) {
        let is_new = decode(&pair.public).is_ok_and(|key| seen.insert(key));
        if !is_new || decode(&pair.secret).is_err() {
            return Err(StepError::mistake(format!(
                "entry {number} of values.key_pairs must have two keys of 64 hexadecimal digits, and differ from the others"
            )));
        }
    }
    Ok(pairs)
}

/// Runs the node program in an empty folder, and finds keys in its output and its files.
fn make(file: &AppFile, args: &[String]) -> StepResult<Vec<KeyPair>> {
    let folder = tempfile::tempdir()?;
    let mut text = program::run(file, args, folder.path())?;
    for entry in fs::read_dir(folder.path())? {
        text += "\n";
        text += &fs::read_to_string(entry?.path()).unwrap_or_default();
    }
    Ok(text.lines().filter_map(pair_in).collect())
}

/// The key of a line `PUBLIC: !Zk SECRET`.
fn pair_in(line: &str) -> Option<KeyPair> {
    let (public, secret) = line.split_once(": !Zk ")?;
    let digits = |text: &str| {
        decode(text.trim().trim_matches(['\'', '"']))
            .ok()
            .map(hex::encode)
    };
    Some(KeyPair {
        public: digits(public)?,
        secret: digits(secret)?,
    })
}

impl ChainKeys {
    /// The keys in the settings of a snapshot.
    pub(super) fn read(json: &str) -> StepResult<Self> {
        let mut assigned: Assigned = serde_json::from_str(json)?;
        // Snapshots of 0.1.2 and earlier list no stakes.
        if assigned.stakes.is_empty() {
            let names = assigned.held.keys().cloned();
            assigned.stakes = names.filter(|it| it.starts_with("stake of ")).collect();
        }
        Ok(Self(Mutex::new(assigned)))
    }

    /// The public key of `holder`, which gets a spare one if it has none.
    pub(super) fn public(&self, holder: &Holder) -> StepResult<String> {
        let Assigned { held, spare, .. } = &mut *self.0.lock();
        if !held.contains_key(&holder.name) {
            let key = spare.pop().ok_or_else(|| {
                StepError::mistake(format!(
                    "no key is left for {}; give it a row in the genesis block, which may have 0 tokens",
                    holder.name
                ))
            })?;
            held.insert(holder.name.clone(), key);
        }
        Ok(held[&holder.name].public.clone())
    }

    /// The secret key that belongs to `public`, if that has a holder.
    pub(super) fn secret(&self, public: &str) -> Option<String> {
        let assigned = self.0.lock();
        let pair = assigned.held.values().find(|it| it.public == public)?;
        Some(pair.secret.clone())
    }

    /// The keys in the configuration of `node`: all but the stakes of others. Its own stake comes first, if it has one.
    pub(super) fn of_node(&self, node: &NodeName) -> Vec<KeyPair> {
        let keys = self.0.lock();
        let shared = keys
            .held
            .iter()
            .filter(|(name, _)| !keys.stakes.contains(*name));
        let own = keys.held.get(&Holder::stake(node).name).into_iter();
        let held = own.chain(shared.map(|(_, key)| key));
        held.chain(&keys.spare).cloned().collect()
    }
}

/// Random bytes, from which the nodes of a cluster get their keys.
pub(super) fn random() -> Bytes32 {
    let random = ring::rand::generate(&SystemRandom::new());
    random.expect("the system has random numbers").expose()
}

impl NodeKey {
    pub(super) fn derive(seed: &Bytes32, node: &NodeName) -> Self {
        Self::of(hash(&[seed, node.as_str().as_bytes()]))
    }

    fn of(secret: Bytes32) -> Self {
        let pair = Ed25519KeyPair::from_seed_unchecked(&secret);
        let pair = pair.expect("any 32 bytes are a key");
        let public = pair.public_key().as_ref().try_into();
        let public = public.expect("it has 32 bytes");
        Self { secret, public }
    }

    /// Its libp2p peer id.
    pub(super) fn peer_id(&self) -> String {
        bs58::encode([&PEER_ID_PREFIX[..], &self.public].concat()).into_string()
    }
}

/// Whether `text` is a libp2p peer id, and not the name of a node.
pub(super) fn is_peer_id(text: &str) -> bool {
    let bytes = bs58::decode(text).into_vec().unwrap_or_default();
    // A multihash: its function, its length, and that many bytes.
    matches!(bytes[..], [0 | 0x12, length, ..] if length >= 32 && bytes.len() == usize::from(length) + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_no_stake_of_another_one_from_a_new_or_an_old_snapshot() {
        let key = |public: &str| serde_json::json!({"public": public, "secret": ""});
        let held = serde_json::json!({"account 1": key("a"), "stake of ONE": key("1"), "stake of TWO": key("2")});
        let old = serde_json::json!({"held": held, "spare": []}).to_string();
        let new = serde_json::to_string(&ChainKeys::read(&old).unwrap()).unwrap();
        for json in [old, new.replace("stake of ONE", "renamed")] {
            let keys = ChainKeys::read(&json)
                .unwrap()
                .of_node(&"TWO".parse().unwrap());
            let keys: Vec<&str> = keys.iter().map(|it| &*it.public).collect();
            assert_eq!(keys, ["2", "a"], "{json}");
        }
    }

    /// The Ed25519 test vector of the libp2p specification of peer ids.
    #[test]
    fn a_peer_id_has_the_public_key() {
        let secret = decode("7e0830617c4a7de83925dfb2694556b12936c477a0e1feb2e148ec9da60fee7d");
        let id = NodeKey::of(secret.unwrap()).peer_id();
        assert_eq!(id, "12D3KooWBtg3aaRMjxwedh83aGiUkwSxDwUZkzuJcfaqUmo7R3pq");
        assert!(is_peer_id(&id) && !is_peer_id("NODE_1") && !is_peer_id(&id[..51]));
    }
}
