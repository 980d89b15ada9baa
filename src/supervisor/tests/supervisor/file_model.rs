//! Random file operations, compared with a model that keeps two whole copies of each file.

use std::{collections::BTreeMap, fs};

use fastrand::Rng;
use libc::{O_APPEND, O_DSYNC, O_TRUNC};

use crate::{
    child::{Action, Use},
    rig::Rig,
};

const NAMES: [&str; 4] = ["a", "b", "c", "d"];

#[test]
fn a_power_loss_leaves_exactly_the_durable_contents() {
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
            let undone = rig.cut_power(node).unwrap();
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

fn action(random: &mut Rng) -> Action {
    let [name, other] = [(); 2].map(|()| random.choice(NAMES).unwrap().to_owned());
    let offset = random.u16(..14_000);
    let mut bytes = vec![0; random.usize(1..6000)];
    random.fill(&mut bytes);
    let (flags, usage) = match random.u8(..34) {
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
    is_kept_until_sync: bool,
    is_exempt: bool,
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
                if replaced.is_some() {
                    self.inodes[source].sync();
                }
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
            if !inode.is_exempt && !inode.is_kept_until_sync {
                let same = inode
                    .cached
                    .iter()
                    .zip(&inode.durable)
                    .filter(|(new, old)| new == old);
                lost += inode.cached.len() - same.count();
                inode.cached.clone_from(&inode.durable);
            }
            inode.sync();
            inode.is_exempt = false;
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
            let had_contents = !self.cached.is_empty();
            self.resize(0);
            self.is_kept_until_sync = had_contents;
        }
        self.is_exempt |= flags == O_DSYNC || matches!(usage, Use::DurableWrite(..));
        match usage {
            Use::Write(_, bytes) | Use::Pwrite(_, bytes) if flags == O_APPEND => {
                self.cached.extend(bytes);
            }
            Use::Write(offset, bytes)
            | Use::Pwrite(offset, bytes)
            | Use::Writev(offset, bytes)
            | Use::DurableWrite(offset, bytes) => {
                let start = usize::try_from(*offset).unwrap();
                self.cached
                    .resize(self.cached.len().max(start + bytes.len()), 0);
                self.cached[start..][..bytes.len()].copy_from_slice(bytes);
            }
            Use::Fsync | Use::Fdatasync => self.sync(),
            Use::Resize(size) => self.resize(*size),
            _ => unreachable!("it is not generated"),
        }
    }

    fn resize(&mut self, size: u64) {
        self.cached.resize(size.try_into().unwrap(), 0);
        self.sync();
    }

    fn sync(&mut self) {
        self.durable.clone_from(&self.cached);
        self.is_kept_until_sync = false;
    }
}
