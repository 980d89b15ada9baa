//! The `trellis` command; everything it does is in [`trellis::command`].

fn main() -> std::process::ExitCode {
    trellis::command::Trellis::new().main()
}
