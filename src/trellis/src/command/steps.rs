//! `trellis steps`: the option `--steps` of the harness, as a command.

use clap::Args;

use super::test;

/// Lists or searches the phrases that your features can use.
///
/// The list has an example of each phrase that the applications of this project support. A search also explains each phrase.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Words to search for, such as `leader` or `packet loss`
    #[arg(value_name = "WORD")]
    words: Vec<String>,
    /// Lists the phrases for this application only
    #[arg(long, value_name = "NAME")]
    app: Option<String>,
    /// Folder with files that describe applications [default: apps]
    #[arg(long, value_name = "DIR")]
    apps: Option<String>,
}

impl From<Arguments> for test::Arguments {
    fn from(steps: Arguments) -> Self {
        let word = Some(steps.words.join(" "));
        let options = [("steps", word), ("app", steps.app), ("apps", steps.apps)].into_iter();
        let arguments = options.filter_map(|(name, it)| Some(format!("--{name}={}", it?).into()));
        Self {
            arguments: arguments.collect(),
        }
    }
}
