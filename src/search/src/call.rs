//! The call of `trellis test` that a trial is. The same words are run and printed.

use std::{
    env,
    ffi::{OsStr, OsString},
    fmt,
    path::Path,
    process::Stdio,
};

use readable::NodeUrl;
use tokio::process::Command;
use trellis_sessions::Trial;

use crate::{Arguments, SearchError, Surroundings};

/// Options of `trellis test` that would have no effect on a trial, each with the reason.
const REFUSED: [(&str, &str); 3] = [
    ("--retry", "each run has one attempt"),
    ("--repeat", "each run has one attempt"),
    ("--seed", "write it before `--`"),
];

/// The options that all trials have, including those that variables stand for.
pub(crate) struct Options(Vec<OsString>);

/// One attempt of one scenario.
pub(crate) struct Call<'a> {
    pub(crate) options: &'a Options,
    /// A file with one scenario, or `FILE:LINE`.
    pub(crate) feature: &'a Path,
    pub(crate) seed: u64,
}

impl Options {
    pub(crate) fn resolve(
        surroundings: &Surroundings,
        arguments: &Arguments,
    ) -> Result<Self, SearchError> {
        let given = &arguments.options;
        for word in given.iter().map(|it| it.to_string_lossy()) {
            if let Some((_, why)) = REFUSED.iter().find(|(it, _)| word.starts_with(it)) {
                let text = format!("{word} has no effect on the runs of `trellis explore`: {why}");
                return Err(SearchError::new(text));
            }
        }
        let variables = surroundings.variables.clone();
        let mut words = Vec::new();
        for (option, value) in [
            ("--config", surroundings.config.clone().map(OsString::from)),
            (
                "--app",
                arguments.app.clone().or(variables.app).map(OsString::from),
            ),
            ("--apps", variables.apps.map(OsString::from)),
            ("--on", variables.on.map(OsString::from)),
        ] {
            words.extend(value.into_iter().flat_map(|value| [option.into(), value]));
        }
        let images = variables.build_images;
        words.extend(images.map(|it| format!("--build-images={it}").into()));
        words.extend(variables.keep.map(|it| format!("--keep={it}").into()));
        words.extend_from_slice(given);
        Ok(Self(words))
    }

    pub(crate) fn keep_all_runs(&self) -> bool {
        // The last one counts, so an option overrides the variable that precedes it.
        let mut words = self.0.iter().rev();
        let last = words.find_map(|word| match word.to_str()? {
            "--keep" | "--keep=true" => Some(true),
            "--keep=false" => Some(false),
            _ => None,
        });
        last.unwrap_or(false)
    }
}

impl Call<'_> {
    /// The arguments of the command.
    pub(crate) fn arguments(&self) -> Vec<OsString> {
        let mut words = vec!["test".into()];
        words.extend_from_slice(&self.options.0);
        // Unlike `--retry 0`, this also overrides the tag `@retry(2)`.
        let own = ["--repeat", "1", "--seed", &self.seed.to_string(), "--input"];
        words.extend(own.map(OsString::from));
        words.push(self.feature.into());
        words
    }

    /// Its process. `state` is the folder with the run ledgers.
    pub(crate) fn command(
        &self,
        state: Option<&Path>,
        trial: Trial,
    ) -> Result<Command, SearchError> {
        let mut command = Command::new(env::current_exe()?);
        command
            .args(self.arguments())
            .envs(state.map(|folder| ("TRELLIS_STATE", folder)))
            .env(Trial::VARIABLE, trial.name())
            // The failure of a trial is no annotation.
            .env_remove("GITHUB_ACTIONS")
            .stdin(Stdio::null())
            // Ctrl-C would reach it twice, and the second signal skips its cleanup.
            .process_group(0);
        Ok(command)
    }
}

/// The line for a shell.
impl fmt::Display for Call<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words: Vec<String> = self.arguments().iter().map(|it| shown(it)).collect();
        write!(f, "trellis {}", words.join(" "))
    }
}

/// A word for a shell. An address loses its keys, because the line is written into a feature.
fn shown(word: &OsStr) -> String {
    let word = word.to_string_lossy();
    let option = word.find('=').filter(|_| word.starts_with("--"));
    let (option, value) = word.split_at(option.map_or(0, |at| at + 1));
    let value = match value.parse::<NodeUrl>() {
        Ok(url) if url.expose().has_authority() => url.to_string(),
        _ => value.to_owned(),
    };
    let quoted = shlex::try_quote(&value).expect("an argument has no NUL");
    format!("{option}{}", readable::line(&quoted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_printed_line_is_quoted_and_has_no_password() {
        let options = ["--apps", "my apps", "--publish=nats://me:hunter2@host"];
        let call = Call {
            options: &Options(options.map(OsString::from).into()),
            feature: "a.feature".as_ref(),
            seed: 7,
        };
        assert_eq!(
            call.to_string(),
            "trellis test --apps 'my apps' --publish='nats://***@host' --repeat 1 --seed 7 --input a.feature"
        );
    }
}
