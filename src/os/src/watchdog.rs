//! The portable way to end process groups with this process: one watchdog, which kills them when its input closes.

use std::{
    io::{self, Cursor, Write as _},
    os::unix::process::CommandExt as _,
    process::{self, Child, ChildStdin, Command, Stdio},
    sync::{Arc, Mutex, PoisonError},
};

/// A line `KEY GROUP` adds a group, and a line `KEY` removes it.
const SCRIPT: &str = r#"NF == 2 { groups[$1] = $2 } NF == 1 { delete groups[$1] }
END { for (key in groups) system("kill -s KILL -- -" groups[key]) }"#;

static WATCHDOG: Mutex<Option<Watchdog>> = Mutex::new(None);

struct Watchdog {
    process: Child,
    input: Arc<ChildStdin>,
    keys: u64,
}

/// A group that the watchdog knows, until this is dropped.
#[derive(Debug)]
pub(crate) struct Entry {
    input: Arc<ChildStdin>,
    key: u64,
}

impl Watchdog {
    fn start() -> io::Result<Self> {
        let mut process = Command::new("/usr/bin/awk")
            .arg(SCRIPT)
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // A signal to the group of the harness must not reach it.
            .process_group(0)
            .spawn()
            .map_err(|error| io::Error::other(format!("cannot run /usr/bin/awk: {error}")))?;
        let input = Arc::new(process.stdin.take().expect("it is piped"));
        Ok(Self {
            process,
            input,
            keys: 0,
        })
    }
}

/// Makes the process of `command` report its group before it runs the program, so that no moment is unwatched.
pub(crate) fn watch(command: &mut Command) -> io::Result<Entry> {
    let mut watchdog = WATCHDOG.lock().unwrap_or_else(PoisonError::into_inner);
    let watchdog = match &mut *watchdog {
        Some(watchdog) => watchdog,
        none => none.insert(Watchdog::start()?),
    };
    if let Some(status) = watchdog.process.try_wait()? {
        return Err(io::Error::other(format!(
            "the watchdog of this run has ended with {status}"
        )));
    }
    watchdog.keys += 1;
    let (key, input) = (watchdog.keys, Arc::clone(&watchdog.input));
    let report = move || {
        // One write, so that lines do not mix. The rest of it is spaces.
        let mut line = Cursor::new([b' '; 40]);
        writeln!(line, "{key} {}", process::id())?;
        (&*input).write_all(line.get_ref())
    };
    #[expect(
        unsafe_code,
        reason = "the only way to run something between fork and exec"
    )]
    // SAFETY: the closure formats numbers on its stack, and calls `getpid` and `write`. It takes no lock and allocates nothing.
    unsafe {
        command.pre_exec(report);
    }
    let input = Arc::clone(&watchdog.input);
    Ok(Entry { input, key })
}

impl Drop for Entry {
    fn drop(&mut self) {
        // The next start reports a watchdog that has ended.
        let _ = (&*self.input).write_all(format!("{}\n", self.key).as_bytes());
    }
}
