//! The command with the tools around Cucumber: Messages, the editor extension and GitHub Actions.

mod annotations;
mod editor;
mod messages;

use std::path::Path;

use test_support::trellis_command::Printed;

use super::node::{self, is_installed as has_cucumber, repository};

fn script(name: &str, arguments: [&Path; 2]) -> Printed {
    let mut node = node::command(&node::folder().join(name));
    node.args(arguments).output().unwrap().into()
}
