//! Random file operations, compared with a model that keeps two whole copies of each file.

use std::{collections::BTreeMap, fs};

use fastrand::Rng;
use libc::{O_APPEND, O_DSYNC, O_TRUNC};
use trellis_supervisor::Loss;

use crate::{
    child::{Action, Use},
    rig::Rig,
};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

#[test]
fn a_power_loss_that_keeps_the_names_leaves_exactly_the_durable_contents() {
    let mut lost_bytes = 0;
    for seed in 0..12 {
        let (rig, mut model, mut random) = (Rig::new(), Model::default(), Rng::with_seed(seed));
        for round in 0..8 {
            let mut node = rig.start();
            let first = crate::rig::append("a", "x");
            let others: Vec<_> = (0..random.usize(..30))
                .map(|_| action(&mut random))
                .collect();
            for action in [first].iter().chain(&others) {
                assert_eq!(node.attempt(action).is_ok(), model.apply(action).is_some());
                if random.u8(..20) == 0 {
                    drop(node);
                    node = rig.start();
                    model.compare(&rig, &format!("seed {seed}, a kill in round {round}"));
                }
            }
            let undone = rig.cut_power_as(node, Loss::KeptNames).unwrap();
            let bytes: u64 = undone.files.iter().map(|file| file.bytes).sum();
            let moment = format!("seed {seed}, the power loss of round {round}");
            assert_eq!(bytes, model.lose_power(), "{moment}");
            model.compare(&rig, &moment);
            lost_bytes += bytes;
        }
    }
    assert!(
        lost_bytes > 100_000,
        "the test lost too little to prove anything"
    );
}

pub(crate) fn action(random: &mut Rng) -> Action {
    let [name, other] = [(); 2].map(|()| random.choice(NAMES).unwrap().to_owned());
    let offset = random.u16(..14_000);
    let mut bytes = vec![0; random.usize(1..6000)];
    random.fill(&mut bytes);
    let (flags, usage) = match random.u8(..38) {
        0..4 => (0, Use::Write(offset.into(), bytes)),
        4..8 => (0, Use::Pwrite(offset.into(), bytes)),
        8..12 => (0, Use::Writev(offset.into(), bytes)),
        12..15 => (O_APPEND, Use::Write(0, bytes)),
        15 => (O_APPEND, Use::Pwrite(offset.into(), bytes)),
        16..18 => (0, Use::Fsync),
        18..20 => (0, Use::Fdatasync),
        20 => (0, Use::Resize(offset.into())),
        21..23 => (O_TRUNC, Use::Write(0, bytes)),
        23 => (O_DSYNC, Use::Pwrite(offset.into(), bytes)),
        24 => (0, Use::DurableWrite(offset.into(), bytes)),
        25 => return Action::Truncate(name, offset.into()),
        26..29 => return Action::Rename(name, other),
        29..32 => return Action::Link(name, other),
        32..34 => (0, Use::Allocate(u64::from(offset) + 1)),
        34..36 => (O_APPEND | O_DSYNC, Use::Write(0, bytes)),
        _ => return Action::Unlink(name),
    };
    Action::Open(name, flags, usage)
}

#[derive(Default)]
struct Model {
    names: BTreeMap<String, usize>,
    inodes: Vec<Inode>,
}

#[derive(Default)]
struct Inode {
    cached: Vec<u8>,
    durable: Vec<u8>,
}

impl Model {
    /// Returns nothing if the action fails.
    fn apply(&mut self, action: &Action) -> Option<()> {
        match action {
            Action::Open(name, flags, usage) => self.open(name).apply(*flags, usage),
            Action::Truncate(name, size) => {
                self.inodes[*self.names.get(name)?].resize(size.cast_unsigned());
            }
            Action::Rename(from, to) => {
                let source = *self.names.get(from)?;
                let replaced = self.names.insert(to.clone(), source);
                // A rename between two links of one file keeps both.
                if replaced != Some(source) {
                    self.names.remove(from);
                }
            }
            Action::Link(from, to) => {
                let source = *self
                    .names
                    .get(from)
                    .filter(|_| !self.names.contains_key(to))?;
                self.names.insert(to.clone(), source);
            }
            Action::Unlink(name) => drop(self.names.remove(name)?),
            _ => unreachable!("it is not generated"),
        }
        Some(())
    }

    fn open(&mut self, name: &str) -> &mut Inode {
        let index = *self.names.entry(name.to_owned()).or_insert_with(|| {
            self.inodes.push(Inode::default());
            self.inodes.len() - 1
        });
        &mut self.inodes[index]
    }

    /// Returns the number of bytes that named files lose.
    fn lose_power(&mut self) -> u64 {
        let mut lost = 0;
        for &index in self.names.values() {
            let inode = &mut self.inodes[index];
            let pairs = inode.cached.iter().zip(&inode.durable);
            lost += inode.cached.len() - pairs.filter(|(new, old)| new == old).count();
            inode.cached.clone_from(&inode.durable);
        }
        lost as u64
    }

    fn compare(&self, rig: &Rig, moment: &str) {
        for name in NAMES {
            let expected = self
                .names
                .get(name)
                .map(|&index| &self.inodes[index].cached);
            let is_equal = fs::read(rig.path(name)).ok().as_ref() == expected;
            assert!(is_equal, "{name} differs after {moment}");
        }
    }
}

impl Inode {
    fn apply(&mut self, flags: i32, usage: &Use) {
        if flags == O_TRUNC {
            self.resize(0);
        }
        match usage {
            Use::Write(offset, bytes)
            | Use::Pwrite(offset, bytes)
            | Use::Writev(offset, bytes)
            | Use::DurableWrite(offset, bytes) => {
                let start = match flags & O_APPEND {
                    0 => usize::try_from(*offset).unwrap(),
                    _ => self.cached.len(),
                };
                let end = start + bytes.len();
                self.cached.resize(self.cached.len().max(end), 0);
                self.cached[start..end].copy_from_slice(bytes);
                if flags & O_DSYNC != 0 || matches!(usage, Use::DurableWrite(..)) {
                    self.sync_pages(start, end);
                }
            }
            Use::Fsync | Use::Fdatasync => self.durable.clone_from(&self.cached),
            Use::Resize(size) => self.resize(*size),
            Use::Allocate(size) => self.resize(*size.max(&(self.cached.len() as u64))),
            _ => unreachable!("it is not generated"),
        }
    }

    /// The size is durable at once, and no content with it.
    fn resize(&mut self, size: u64) {
        let size = size.try_into().unwrap();
        if size != self.cached.len() {
            self.cached.resize(size, 0);
            self.durable.resize(size, 0);
        }
    }

    fn sync_pages(&mut self, start: usize, end: usize) {
        let pages = start / 4096 * 4096..end.next_multiple_of(4096).min(self.cached.len());
        self.durable.resize(self.durable.len().max(pages.end), 0);
        self.durable[pages.clone()].copy_from_slice(&self.cached[pages]);
    }
}
