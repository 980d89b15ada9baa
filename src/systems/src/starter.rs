//! The files that `trellis init` writes for the systems that it knows.

use crate::{bitcoin, devchain};

pub(crate) const COMETBFT: &str = include_str!("../apps/cometbft.toml");
pub(crate) const ETHEREUM: &str = include_str!("../apps/ethereum.toml");
pub(crate) const SUBSTRATE: &str = include_str!("../apps/substrate.toml");

/// Each with the program and the name of the application, either of which selects it.
const STARTERS: &[Starter] = &[
    Starter::new("cometbft", "cometbft", COMETBFT),
    Starter {
        manual_feature: Some(include_str!("../features/cosmos-manual.feature")),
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
    manual_feature: Option<&'static str>,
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

    /// The same for a feature that needs a cluster of `trellis up`, and so is kept apart from the others.
    pub fn manual_feature(&self, name: &str) -> Option<String> {
        let feature = self.renamed(self.manual_feature?, name);
        Some(feature.replace(&format!("up {}", self.name), &format!("up {name}")))
    }

    fn renamed(&self, feature: &str, name: &str) -> String {
        feature.replace(&format!("\"{}\"", self.name), &format!("\"{name}\""))
    }

    const fn new(program: &'static str, name: &'static str, file: &'static str) -> Self {
        Self {
            program,
            name,
            file,
            is_complete: true,
            settings: "",
            feature: None,
            manual_feature: None,
        }
    }

    const fn with_feature(self, feature: &'static str) -> Self {
        Self {
            feature: Some(feature),
            ..self
        }
    }
}
