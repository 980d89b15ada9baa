//! The portable way to end process groups with this process: one watchdog, which kills them when its input closes.

use std::{
    io::{self, Cursor, Write as _},
    os::unix::process::CommandExt as _,
    process::{self, Child, ChildStdin, Command, Stdio},
    sync::Arc,
};

use parking_lot::Mutex;
use rustix::process::Pid;

/// A line `KEY GROUP` adds a group, and a line `KEY` removes it. In the end it adds the groups that descendants have made.
const SCRIPT: &str = r#"
NF == 2 { watched[$1] = $2 }
NF == 1 { delete watched[$1] }
END {
    for (key in watched) doomed[watched[key]] = grown = 1
    while (grown && ("/bin/ps -A -o pid= -o ppid= -o pgid=" | getline) > 0) { parent[$1] = $2; group[$1] = $3 }
    while (grown) {
        grown = 0
        for (id in parent) if (group[id] + 0 == id + 0 && !(id in doomed) && (group[parent[id]] in doomed)) doomed[id] = grown = 1
    }
    for (id in doomed) system("kill -s KILL -- -" id)
}"#;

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

fn new_entry() -> io::Result<Entry> {
    let mut watchdog = WATCHDOG.lock();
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
    Ok(Entry {
        input: Arc::clone(&watchdog.input),
        key: watchdog.keys,
    })
}

pub(crate) fn watch_group(group: Pid) -> io::Result<Entry> {
    let entry = new_entry()?;
    (&*entry.input).write_all(format!("{} {group}\n", entry.key).as_bytes())?;
    Ok(entry)
}

/// Makes the process of `command` report its group before it runs the program, so that no moment is unwatched.
pub(crate) fn watch(command: &mut Command) -> io::Result<Entry> {
    let entry = new_entry()?;
    let (key, input) = (entry.key, Arc::clone(&entry.input));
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
    Ok(entry)
}

impl Drop for Entry {
    fn drop(&mut self) {
        // The next start reports a watchdog that has ended.
        let _ = (&*self.input).write_all(format!("{}\n", self.key).as_bytes());
    }
}
