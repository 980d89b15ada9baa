//! Runs a crash test from a `#[test]`.

use std::{fmt, thread};

use tokio_util::sync::CancellationToken;
use trellis_search::{CrashTest, Ending, Surroundings};
use trellis_settings::{RunSettings, Settings};

/// Why a crash test has not passed. Each variant holds the text that the command would print.
#[non_exhaustive]
pub enum CrashTestError {
    /// A crash can lose data. The command exits with 1 in this case.
    Failed(String),
    /// The test could not tell. The command exits with 2 in this case.
    NoVerdict(String),
}

/// Tests whether a program can lose data in a kill or a power loss, like `trellis crash-test`.
///
/// ```no_run
/// use trellis::{CrashTest, CrashTestError};
///
/// fn saving_survives_a_crash() -> Result<(), CrashTestError> {
///     let test = CrashTest::new("sh").args(["save.sh", "blue"]).folder("tests/data");
///     trellis::crash_test(&test)
/// }
/// ```
///
/// # Errors
/// A state has failed, or the test has no verdict.
pub fn crash_test(test: &CrashTest) -> Result<(), CrashTestError> {
    // The caller may be inside an async runtime already.
    let ending = thread::scope(|scope| scope.spawn(|| run(test)).join());
    match ending.unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
        Ok(Ending::Clean(summary)) => {
            println!("{summary}");
            Ok(())
        }
        Ok(Ending::Found(text)) => Err(CrashTestError::Failed(text)),
        Err(error) => Err(CrashTestError::NoVerdict(error.to_string())),
    }
}

fn run(test: &CrashTest) -> Result<Ending, crate::DynError> {
    let variables = RunSettings::from_environment()?;
    let settings = variables
        .clone()
        .or(Settings::load(None, ".".as_ref())?.run);
    let surroundings = Surroundings {
        state_folder: settings.state_folder(),
        out: settings.out.unwrap_or_else(|| crate::command::OUT.into()),
        state: None,
        config: None,
        variables,
        interrupt: CancellationToken::new(),
        progress: |text| println!("{text}"),
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    Ok(runtime.block_on(Box::pin(trellis_search::crash_test(test, surroundings)))?)
}

impl fmt::Display for CrashTestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Failed(text) | Self::NoVerdict(text)) = self;
        f.write_str(&readable::text(text))
    }
}

/// The test runner prints an error with `Debug`, which would escape the line breaks.
impl fmt::Debug for CrashTestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for CrashTestError {}
