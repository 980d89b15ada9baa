//! Compares the model with ext4 and XFS: a program runs on an image, and a copy of the image is what a power loss would leave.

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use fastrand::Rng;
use libc::{O_APPEND, O_DSYNC, O_TRUNC};
use tempfile::TempDir;
use trellis_supervisor::Loss;

use crate::{
    child::{Action, Use},
    rig::{Node, Rig, Tree, open, tree},
};

const PROGRAMS: u64 = 1_000;
/// The least that XFS accepts.
const IMAGE_BYTES: u64 = 300 << 20;

/// How a real result relates to the model. The manual names all but the first two as limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    /// It equals the state of a plain power loss.
    Equal,
    /// It has the names of that state or the last ones, and at least their contents.
    KeptMore,
    /// A sync had nothing to commit, so it lacks names or sizes that the model keeps.
    IdleSync,
    /// A truncation has cleared the rest of its last page, although the file has kept its size.
    ClearedTail,
}

struct Image {
    kind: &'static str,
    folder: TempDir,
}

/// Unmounts its folder when it is dropped.
struct Mounted(PathBuf);

#[track_caller]
fn run(program: &str, arguments: &[&dyn AsRef<OsStr>]) -> String {
    let output = Command::new(program).args(arguments).output().unwrap();
    assert!(output.status.success(), "{program}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

impl Image {
    fn new(kind: &'static str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let empty = folder.path().join("empty.img");
        File::create(&empty).unwrap().set_len(IMAGE_BYTES).unwrap();
        // Otherwise a small ext4 has blocks of 1 KiB.
        let block = if kind == "xfs" { "size=4096" } else { "4096" };
        run(&format!("mkfs.{kind}"), &[&"-q", &"-b", &block, &empty]);
        run("fallocate", &[&"--dig-holes", &empty]);
        Self { kind, folder }
    }

    fn mount_copy(&self, source: &str, name: &str) -> Mounted {
        let path = self.folder.path().join(name);
        let [source, image] = [source, name].map(|it| path.with_file_name(format!("{it}.img")));
        let _ = fs::remove_file(&image);
        run("cp", &[&source, &image]);
        fs::create_dir_all(&path).unwrap();
        let options = if self.kind == "xfs" {
            "loop,nouuid"
        } else {
            "loop"
        };
        run("mount", &[&"-o", &options, &image, &path]);
        Mounted(path)
    }

    /// Runs `work` in a folder that `prepare` has filled and synced. Returns the same folder after a power loss, and its mount.
    fn after_power_loss(
        &self,
        prepare: impl Fn(&Path),
        work: impl FnOnce(&Path),
    ) -> (PathBuf, Mounted) {
        let live = self.mount_copy("empty", "live");
        let data = live.0.join("data");
        fs::create_dir(&data).unwrap();
        prepare(&data);
        rustix::fs::syncfs(File::open(&data).unwrap()).unwrap();
        work(&data);
        let copy = self.mount_copy("live", "copy");
        (copy.0.join("data"), copy)
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        run("umount", &[&self.0]);
    }
}

fn prepare_files(data: &Path) {
    fs::create_dir(data.join("d")).unwrap();
    for (name, size) in [("a", 9_000), ("b", 4_096), ("d/a", 100)] {
        fs::write(data.join(name), vec![1; size]).unwrap();
    }
}

/// Each write has a higher byte than the ones before it.
fn program(seed: u64) -> Vec<Action> {
    let mut random = Rng::with_seed(seed);
    let count = random.u8(2..12);
    let mut action = |byte| {
        let files = ["a", "b", "c", "d/a", "d/b", "e/a"];
        let [name, other] = [(); 2].map(|()| random.choice(files).unwrap().to_owned());
        let [folder, second] = [(); 2].map(|()| random.choice(["d", "e"]).unwrap().to_owned());
        let bytes = vec![byte; random.usize(1..9_000)];
        let offset = random.u64(..10_000);
        match if byte == 2 { 0 } else { random.u8(..26) } {
            0 => Action::Open("b".into(), O_APPEND, Use::Write(0, bytes)),
            1..3 => Action::Open(name, O_APPEND, Use::Write(0, bytes)),
            3..5 => open(&name, Use::Pwrite(offset, bytes)),
            5..7 => Action::Open(name, O_TRUNC, Use::Write(0, bytes)),
            7 => open(&name, Use::Resize(offset)),
            8 => open(&name, Use::Allocate(offset + 1)),
            9..13 => Action::Rename(name, other),
            13 => Action::Link(name, other),
            14..16 => Action::Unlink(name),
            16 => Action::MakeFolder(folder),
            17 => Action::RemoveFolder(folder),
            18 => Action::Rename(folder, second),
            19..22 => open(&name, Use::Fsync),
            22 => open(&name, Use::Fdatasync),
            23 => Action::Open(name, O_APPEND | O_DSYNC, Use::Write(0, bytes)),
            24 => Action::SyncFolder(folder),
            _ => Action::SyncFolder(".".into()),
        }
    };
    (2..2 + count).map(&mut action).collect()
}

fn model(program: &[Action], loss: Loss) -> Tree {
    let rig = Rig::new();
    prepare_files(&rig.path(""));
    let mut node = rig.start();
    node.run(&Action::All(program.to_vec()));
    rig.cut_power_as(node, loss).unwrap();
    tree(&rig.path(""))
}

fn is_sync(action: &Action) -> bool {
    matches!(
        action,
        Action::SyncFolder(_) | Action::Open(_, _, Use::Fsync | Use::Fdatasync)
    )
}

/// Whether `real` has the names of `least`, and each of its bytes, or one of a later write or truncation.
fn has_at_least(real: &Tree, least: &Tree) -> bool {
    let has_bytes = |(real, least): (&Option<Vec<u8>>, &Option<Vec<u8>>)| {
        let [real, least] = [real, least].map(|it| it.as_deref().unwrap_or_default());
        real.len() >= least.len() && real.iter().zip(least).all(|(real, least)| real >= least)
    };
    real.keys().eq(least.keys()) && real.values().zip(least.values()).all(has_bytes)
}

fn kind_of(real: &Tree, program: &[Action]) -> Option<Kind> {
    let plain = model(program, Loss::All);
    if *real == plain {
        return Some(Kind::Equal);
    }
    if has_at_least(real, &plain) || has_at_least(real, &model(program, Loss::KeptNames)) {
        return Some(Kind::KeptMore);
    }
    let cleared = program.iter().any(|action| {
        let Action::Open(_, _, Use::Resize(size)) = action else {
            return false;
        };
        let size = usize::try_from(*size).unwrap();
        let mut filled = real.clone();
        for content in filled.values_mut().flatten() {
            let tail = content
                .iter_mut()
                .take(size.next_multiple_of(4_096))
                .skip(size);
            tail.filter(|it| **it == 0).for_each(|it| *it = u8::MAX);
        }
        has_at_least(&filled, &plain)
    });
    if cleared {
        return Some(Kind::ClearedTail);
    }
    let mut rest = program.to_vec();
    while let Some(last) = rest.iter().rposition(is_sync) {
        // It may still create its file.
        rest[last] = match &rest[last] {
            Action::Open(name, ..) => open(name, Use::Nothing),
            _ => Action::All(Vec::new()),
        };
        if has_at_least(real, &model(&rest, Loss::All)) {
            return Some(Kind::IdleSync);
        }
    }
    None
}

fn compare_with(file_system: &'static str) {
    let image = Image::new(file_system);
    let mut kinds = BTreeMap::<Option<Kind>, Vec<u64>>::new();
    for seed in 0..PROGRAMS {
        let program = program(seed);
        let (data, _mounted) = image.after_power_loss(prepare_files, |data| {
            let mut node = Node::spawn(Node::command(data)).unwrap();
            node.run(&Action::All(program.clone()));
        });
        let kind = kind_of(&tree(&data), &program);
        kinds.entry(kind).or_default().push(seed);
    }
    let counts: Vec<_> = kinds.iter().map(|(kind, it)| (kind, it.len())).collect();
    println!("{file_system}: {counts:?}");
    assert_eq!(kinds.get(&None), None, "these seeds have an unknown result");
    // A model that loses too much would call most results `KeptMore`.
    assert!(kinds[&Some(Kind::Equal)].len() as u64 > PROGRAMS * 2 / 3);
}

#[test]
#[ignore = "it mounts images, as root"]
fn each_result_of_ext4_is_a_state_of_the_model_or_a_known_limit() {
    compare_with("ext4");
}

#[test]
#[ignore = "it mounts images, as root"]
fn each_result_of_xfs_is_a_state_of_the_model_or_a_known_limit() {
    compare_with("xfs");
}

#[test]
#[ignore = "it mounts images, as root"]
fn sqlite_loses_its_last_commit_on_both_and_in_the_model_unless_it_syncs_the_folder() {
    let sqlite = |data: &Path, text: &str| {
        run(
            "sqlite3",
            &[&"-init", &"/dev/null", &data.join("db"), &text],
        )
    };
    let prepare = |data: &Path| drop(sqlite(data, "create table t (v)"));
    let images = ["ext4", "xfs"].map(Image::new);
    for (level, expected) in [("FULL", "0\n"), ("EXTRA", "1\n")] {
        let insert = format!("pragma synchronous = {level}; insert into t values (1)");
        let count = |data: &Path| sqlite(data, "select count(*) from t");
        for image in &images {
            let (data, _mounted) = image.after_power_loss(prepare, |it| drop(sqlite(it, &insert)));
            assert_eq!(count(&data), expected, "{level} on {}", image.kind);
        }
        let rig = Rig::new();
        prepare(&rig.path(""));
        let mut node = rig.shell(&format!("sqlite3 -init /dev/null db '{insert}'; echo >&0"));
        node.line().unwrap();
        rig.cut_power(node).unwrap();
        assert_eq!(count(&rig.path("")), expected, "{level} in the model");
    }
}
