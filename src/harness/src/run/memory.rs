//! The memory that nodes can get.

use std::{fs, path::Path};

/// What the kernel reports as available, within the limits of the control groups of this process.
pub(super) fn free_mib() -> Option<usize> {
    let text = fs::read_to_string("/proc/meminfo").ok()?;
    let available = text
        .lines()
        .find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let kib: usize = available.trim().trim_end_matches(" kB").parse().ok()?;
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limit = limit_bytes(&groups, Path::new("/sys/fs/cgroup"));
    Some((kib >> 10).min(limit.unwrap_or(usize::MAX) >> 20))
}

/// The lowest limit of the `groups` and their parents. Their use is not subtracted, since it includes the page cache.
fn limit_bytes(groups: &str, root: &Path) -> Option<usize> {
    let files = groups.lines().filter_map(|line| {
        let mut parts = line.splitn(3, ':').skip(1);
        let (controllers, group) = (parts.next()?, parts.next()?.trim_start_matches('/'));
        let file = match controllers {
            "" => "memory.max",
            "memory" => "memory.limit_in_bytes",
            _ => return None,
        };
        let parents = Path::new(group).ancestors();
        Some(parents.map(move |it| root.join(controllers).join(it).join(file)))
    });
    let limits = files.flatten().flat_map(fs::read_to_string);
    limits.filter_map(|it| it.trim().parse().ok()).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_either_version_applies() {
        let root = tempfile::tempdir().unwrap();
        for (file, limit) in [
            ("job/step/memory.max", "max\n"),
            ("job/memory.max", "2000\n"),
            ("memory/memory.limit_in_bytes", "3000\n"),
        ] {
            let file = root.path().join(file);
            fs::create_dir_all(file.with_file_name("")).unwrap();
            fs::write(file, limit).unwrap();
        }
        let limit = |groups| limit_bytes(groups, root.path());
        assert_eq!(limit("0::/job/step"), Some(2000));
        assert_eq!(limit("5:cpu:/job\n4:memory:/hidden/1"), Some(3000));
        assert_eq!(limit("0::/other"), None);
    }
}
