//! Tests of the supervisor on real processes: copies of this program, and `sh`.

#![cfg(target_arch = "x86_64")]

mod child;
mod clocks;
mod file_model;
mod lifetime;
mod power_loss;
mod rig;
mod signals;
mod syncs;
mod sys;
