//! A team's own `trellis` command: all shipped steps, and one about the slots of its chain.

// The step attributes refer to a crate of this name.
extern crate trellis as cucumber;

mod slots;

fn main() -> std::process::ExitCode {
    trellis::command::Trellis::new().main()
}
