//! Finds the descendants of this process, and adopts and reaps the orphans among them.
//!
//! A zombie still answers `kill(pid, 0)`, by which servers check their lock files, and the first process of a container may never reap it.
//! A wait for any child would take the exit status from the code that has started it, so each wait names one process.

use std::{
    collections::{BTreeSet, HashMap},
    fs::{self, File},
    io::{self, Read as _},
    path::Path,
    sync::{LazyLock, Once},
    thread,
    time::Duration,
};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

const REAP_EVERY: Duration = Duration::from_millis(250);
/// How often a tree that keeps changing is walked.
const WALKS_MAX: usize = 6;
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
    let listed = descendants(|_| false).unwrap_or_else(|| {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let all = entries.filter_map(|it| Pid::from_raw(it.file_name().to_str()?.parse().ok()?));
        all.collect()
    });
    let listed = listed.into_iter();
    listed.filter(|pid| waitid(WaitId::Pid(*pid), PEEK).is_ok())
}

/// The children of this process, and all processes below those children that `is_wanted`. Includes zombies.
///
/// `None` if the result could be incomplete, so that the caller must look at all processes.
pub fn descendants(mut is_wanted: impl FnMut(Pid) -> bool) -> Option<Vec<Pid>> {
    static IS_LISTED: LazyLock<bool> =
        LazyLock::new(|| Path::new("/proc/thread-self/children").exists());
    if !(*IS_LISTED && is_subreaper()) {
        return None;
    }
    let mut wanted = HashMap::new();
    let mut walk = || {
        let own = children_of(rustix::process::getpid()).ok()?;
        let mut found: BTreeSet<i32> = own.iter().map(|it| it.as_raw_pid()).collect();
        let mut parents = own;
        parents.retain(|it| *wanted.entry(*it).or_insert_with(|| is_wanted(*it)));
        while let Some(parent) = parents.pop() {
            let below = children_of(parent).ok()?.into_iter();
            parents.extend(below.filter(|it| found.insert(it.as_raw_pid())));
        }
        Some(found)
    };
    // A walk misses a process whose parent or sibling ends meanwhile. The next walk then differs.
    let mut earlier = walk()?;
    for _ in 1..WALKS_MAX {
        let later = walk()?;
        if later == earlier {
            return Some(later.into_iter().filter_map(Pid::from_raw).collect());
        }
        earlier = later;
    }
    None
}

/// Reaps a child if it has ended, and no tracer holds it. Returns whether it is gone.
pub fn reap(child: Pid) -> bool {
    !matches!(waitid(WaitId::Pid(child), ENDED), Ok(None))
}

/// Otherwise an orphan is no longer a descendant.
fn is_subreaper() -> bool {
    cfg_select! {
        target_os = "linux" => matches!(rustix::process::child_subreaper(), Ok(Some(_))),
        _ => false,
    }
}

/// Linux lists a child under the thread that has started or adopted it.
fn children_of(parent: Pid) -> io::Result<Vec<Pid>> {
    let is_gone =
        |error: &io::Error| matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESRCH));
    let threads = match fs::read_dir(format!("/proc/{parent}/task")) {
        Err(error) if is_gone(&error) => return Ok(Vec::new()),
        threads => threads?,
    };
    // With room for a page, one read gets a whole list. A second read would continue by position.
    let mut text = String::with_capacity(2 << 12);
    for thread in threads {
        let file = thread.and_then(|it| File::open(it.path().join("children")));
        // `take` spares the calls that ask for the size of the file.
        match file.and_then(|it| it.take(u64::MAX).read_to_string(&mut text)) {
            Err(error) if !is_gone(&error) => return Err(error),
            _ => {}
        }
    }
    let ids = text.split_ascii_whitespace();
    Ok(ids
        .filter_map(|it| Pid::from_raw(it.parse().ok()?))
        .collect())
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
