//! The contract on each backend, and the tests that apply to one backend only.

mod docker;
mod docker_engine;
mod docker_foreign;
mod kubernetes;
mod kubernetes_access;
mod kubernetes_api;
mod kubernetes_foreign;
mod kubernetes_support;
mod local;
