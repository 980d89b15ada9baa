//! The program, limits and signals of this process.

use std::{env, io, path::PathBuf, thread, time::Duration};

use rustix::process::{
    Resource, Rlimit, Signal, getpid, getppid, getrlimit, kill_process, setrlimit,
};

use crate::is_portable;

/// The path by which to start a copy of it. On Linux that stays valid when a build replaces the program.
pub fn program() -> io::Result<PathBuf> {
    if is_portable() {
        env::current_exe()
    } else {
        Ok("/proc/self/exe".into())
    }
}

/// Limits its heap, where the system enforces that. It leaves no core dump from now on.
pub fn limit_memory(bytes: u64) -> io::Result<()> {
    let lower = |resource, value: u64| {
        let current = Some(
            getrlimit(resource)
                .current
                .map_or(value, |it| it.min(value)),
        );
        let maximum = current;
        setrlimit(resource, Rlimit { current, maximum })
    };
    if !is_portable() {
        lower(Resource::Data, bytes)?;
        // The limit of core dumps does not apply to a program that collects them.
        #[cfg(target_os = "linux")]
        rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    }
    Ok(lower(Resource::Core, 0)?)
}

/// Makes it get `SIGTERM` when its parent has ended.
pub fn end_with_parent() {
    const CHECK_EVERY: Duration = Duration::from_millis(100);
    let parent = getppid();
    thread::spawn(move || {
        while getppid() == parent {
            thread::sleep(CHECK_EVERY);
        }
        kill_process(getpid(), Signal::TERM)
    });
}
