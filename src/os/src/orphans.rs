//! Adopts and reaps the orphans among the descendants of this process.
//!
//! A zombie still answers `kill(pid, 0)`, by which servers check their lock files, and the first process of a container may never reap it.
//! A wait for any child would take the exit status from the code that has started it, so each wait names one process.

use std::{fs, sync::Once, thread, time::Duration};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

const REAP_EVERY: Duration = Duration::from_millis(250);
const ENDED: WaitIdOptions = WaitIdOptions::EXITED.union(WaitIdOptions::NOHANG);
const PEEK: WaitIdOptions = ENDED.union(WaitIdOptions::NOWAIT);

/// From now on, orphans become children of this process, which reaps them in the background. The portable path leaves them to the system.
pub fn adopt_orphans() {
    static ADOPTED: Once = Once::new();
    if crate::is_portable() {
        return;
    }
    ADOPTED.call_once(|| {
        let reaper = thread::Builder::new().name("trellis-reaper".to_owned());
        // After an error, the system keeps getting the orphans.
        if reaper.spawn(reap_forever).is_ok() {
            #[cfg(target_os = "linux")]
            let _ = rustix::process::set_child_subreaper(Some(rustix::process::getpid()));
        }
    });
}

/// The children of this process, including zombies. None without `/proc`.
pub fn children() -> impl Iterator<Item = Pid> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let all = entries.filter_map(|it| Pid::from_raw(it.file_name().to_str()?.parse().ok()?));
    all.filter(|pid| waitid(WaitId::Pid(*pid), PEEK).is_ok())
}

/// Reaps a child if it has ended, and no tracer holds it. Returns whether it is gone.
pub fn reap(child: Pid) -> bool {
    !matches!(waitid(WaitId::Pid(child), ENDED), Ok(None))
}

fn reap_forever() {
    let has_ended = |id| matches!(waitid(id, PEEK), Ok(Some(_)));
    loop {
        let mut zombies = Vec::new();
        if has_ended(WaitId::All) {
            zombies
                .extend(children().filter(|pid| has_ended(WaitId::Pid(*pid)) && is_adopted(*pid)));
        }
        // A program that a step in Rust runs on a terminal looks like a daemon, so that step gets the first turn.
        thread::sleep(REAP_EVERY);
        for zombie in zombies {
            reap(zombie);
        }
    }
}

/// A child that this process has started is in its session, and either in its group or the leader of a new one.
fn is_adopted(child: Pid) -> bool {
    let (session, group) = session_and_group(child.as_raw_pid());
    let (own_session, own_group) = session_and_group(0);
    session != own_session || group != own_group && group != child.as_raw_pid()
}

#[expect(
    unsafe_code,
    reason = "rustix cannot return the id 0 of a group outside the PID namespace"
)]
fn session_and_group(pid: libc::pid_t) -> (libc::pid_t, libc::pid_t) {
    // SAFETY: the calls take and return a number.
    unsafe { (libc::getsid(pid), libc::getpgid(pid)) }
}
