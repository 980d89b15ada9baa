//! Projection: events of a JetStream stream, folded into durable views, exactly once in effect.
//!
//! The views of a projection and its checkpoint are written in one transaction. That checkpoint is the only authority on what was applied, and delivery always starts at the next sequence, in order.
//!
//! Suggested order of reading: [`types`], [`settings`], [`program`], [`manifest`], [`quarantine`], [`shards`], [`storage`], [`decisions`], [`stream`], `fold`, [`node`], [`query`], [`health`], `metrics`, [`http`], [`command`].

mod fold;
mod metrics;
mod nats;

pub mod command;
pub mod decisions;
pub mod health;
pub mod http;
pub mod manifest;
pub mod node;
pub mod program;
pub mod quarantine;
pub mod query;
pub mod settings;
pub mod shards;
pub mod storage;
pub mod stream;
pub mod types;
