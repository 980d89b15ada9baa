//! Tests of the supervisor on real processes: copies of this program, and `sh`.

#![cfg(target_arch = "x86_64")]

mod boot;
mod child;
mod clocks;
mod crash_points;
mod file_model;
mod file_systems;
mod journal;
mod lifetime;
mod outcomes;
mod power_loss;
mod rig;
mod signals;
mod states;
mod strict;
mod syncs;
mod sys;
