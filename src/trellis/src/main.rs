//! The `trellis` command; everything it does is in [`trellis::command`].

#[cfg(target_env = "gnu")]
mod static_names;

fn main() -> std::process::ExitCode {
    #[cfg(target_env = "gnu")]
    if cfg!(target_feature = "crt-static") {
        static_names::use_no_modules();
    }
    trellis::command::Trellis::new().main()
}
