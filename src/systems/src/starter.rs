//! The files that `trellis init` writes for the systems that it knows.

use crate::{bitcoin, devchain};

pub(crate) const COMETBFT: &str = include_str!("../apps/cometbft.toml");
pub(crate) const ETHEREUM: &str = include_str!("../apps/ethereum.toml");
pub(crate) const SUBSTRATE: &str = include_str!("../apps/substrate.toml");

/// `trellis test` does not run these features, since one needs a cluster of `trellis up`, and the other a relayer.
/// The file of the relayer stays out of `apps`, where a second application would leave the project without a default.
const COSMOS_FILES: &[(&str, &str)] = &[
    (
        "manual/cosmos.feature",
        include_str!("../features/cosmos-manual.feature"),
    ),
    (
        "apps/cosmos-left.toml",
        include_str!("../apps/cosmos-left.toml"),
    ),
    (
        "apps/cosmos-right.toml",
        include_str!("../apps/cosmos-right.toml"),
    ),
    (
        "ibc/cosmos-relayer.toml",
        include_str!("../apps/cosmos-relayer.toml"),
    ),
    (
        "ibc/cosmos.feature",
        include_str!("../features/cosmos-ibc.feature"),
    ),
];

/// Each with the program and the name of the application, either of which selects it.
const STARTERS: &[Starter] = &[
    Starter::new("cometbft", "cometbft", COMETBFT),
    Starter {
        further_files: COSMOS_FILES,
        ..Starter::new("injectived", "cosmos", include_str!("../apps/cosmos.toml"))
            .with_feature(include_str!("../features/cosmos.feature"))
    },
    Starter::new("devchain", "devchain", devchain::FILE)
        .with_feature(include_str!("../features/devchain.feature")),
    Starter::new("etcd", "etcd", include_str!("../apps/etcd.toml"))
        .with_feature(include_str!("../features/etcd.feature")),
    Starter::new(
        "etcd-tls",
        "etcd-tls",
        include_str!("../apps/etcd-tls.toml"),
    )
    .with_feature(include_str!("../features/etcd-tls.feature")),
    Starter::new("anvil", "ethereum", ETHEREUM)
        .with_feature(include_str!("../features/ethereum.feature")),
    Starter::new("litecoind", "litecoin", bitcoin::LITECOIN)
        .with_feature(include_str!("../features/litecoin.feature")),
    Starter {
        is_complete: false,
        settings: "\n[chain]\n# Phrases mean what they mean in the features of Logos QA.\ndialect = \"logos-qa\"\n",
        ..Starter::new("logos-node", "logos", crate::logos::FILE)
    },
    Starter::new(
        "mosquitto",
        "mosquitto",
        include_str!("../apps/mosquitto.toml"),
    ),
    Starter::new("nats-server", "nats", include_str!("../apps/nats.toml")),
    Starter::new(
        "nats-upgrade",
        "nats-upgrade",
        include_str!("../apps/nats-upgrade.toml"),
    )
    .with_feature(include_str!("../features/nats-upgrade.feature")),
    Starter::new(
        "postgresql",
        "postgres",
        include_str!("../apps/postgres.toml"),
    )
    .with_feature(include_str!("../features/postgres.feature")),
    Starter::new("redis-server", "redis", include_str!("../apps/redis.toml")),
    Starter::new(
        "sentinel",
        "redis-sentinel",
        include_str!("../apps/redis-sentinel.toml"),
    )
    .with_feature(include_str!("../features/redis-sentinel.feature")),
    Starter::new("sqlite3", "sqlite", include_str!("../apps/sqlite.toml"))
        .with_feature(include_str!("../features/sqlite.feature")),
    Starter::new("substrate-node", "substrate", SUBSTRATE),
];

/// The first files for a known system.
#[derive(Debug)]
pub struct Starter {
    program: &'static str,
    /// The name of the application.
    pub name: &'static str,
    /// Its application file.
    pub file: &'static str,
    /// Whether the file runs without changes.
    pub is_complete: bool,
    /// The tables that it needs in `trellis.toml`.
    pub settings: &'static str,
    feature: Option<&'static str>,
    further_files: &'static [(&'static str, &'static str)],
}

impl Starter {
    /// The starter for a program or application of this name.
    pub fn find(name: &str) -> Option<&'static Self> {
        STARTERS
            .iter()
            .find(|it| it.program == name || it.name == name)
    }

    /// Its own first feature, for an application called `name`.
    pub fn feature(&self, name: &str) -> Option<String> {
        Some(self.renamed(self.feature?, name))
    }

    /// The path and the text of each further file, for an application called `name`.
    pub fn further_files(&self, name: &str) -> Vec<(String, String)> {
        let files = self.further_files.iter();
        files
            .map(|(path, text)| (path.replace(self.name, name), self.renamed(text, name)))
            .collect()
    }

    /// Replaces the name only where it refers to an application, since it may also be an ordinary word.
    fn renamed(&self, text: &str, name: &str) -> String {
        let prefixes = ["application is \"", "extends = \"", "apps/", "trellis up "];
        prefixes.iter().fold(text.to_owned(), |text, prefix| {
            text.replace(
                &format!("{prefix}{}", self.name),
                &format!("{prefix}{name}"),
            )
        })
    }

    const fn new(program: &'static str, name: &'static str, file: &'static str) -> Self {
        Self {
            program,
            name,
            file,
            is_complete: true,
            settings: "",
            feature: None,
            further_files: &[],
        }
    }

    const fn with_feature(self, feature: &'static str) -> Self {
        Self {
            feature: Some(feature),
            ..self
        }
    }
}
