//! A team's own `trellis` command: all shipped steps, and those of the team.

// The step attributes refer to a crate of this name.
extern crate trellis as cucumber;

mod sdk;
mod slots;
mod zones;

fn main() -> std::process::ExitCode {
    trellis::command::Trellis::new().main()
}
