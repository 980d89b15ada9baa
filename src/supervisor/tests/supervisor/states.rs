//! Recorded crash states, compared with those of real crashes.

use std::{
    collections::{BTreeMap, HashSet},
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant, UNIX_EPOCH},
};

use fastrand::Rng;
use rustix::fs::{XattrFlags, getxattr, setxattr};
use trellis_supervisor::{
    CrashPoint, FileCall, Loss, Moment, Recorded, Recording, Restored, State, States,
    SupervisorError,
};

use crate::{
    child::{Action, Use},
    file_model, journal,
    rig::{Rig, append, fsync, open, wait_until},
};

pub(crate) const WITH_LOSSES: Recording = Recording {
    seed: 1,
    has_losses: true,
    stalls: false,
    is_recovery: false,
    complete_for: std::time::Duration::ZERO,
};

/// The mode, the number of links and the content of each file or folder.
pub(crate) type Files = BTreeMap<PathBuf, (u32, u64, Vec<u8>)>;

fn files_in(folder: &Path) -> Files {
    let mut files = Files::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        let metadata = entry.metadata().unwrap();
        let content = fs::read(entry.path()).unwrap_or_default();
        if metadata.is_dir() {
            let below = files_in(&entry.path()).into_iter();
            files.extend(below.map(|(path, file)| (name.join(path), file)));
        }
        files.insert(name, (metadata.mode(), metadata.nlink(), content));
    }
    files
}

pub(crate) fn record(rig: &Rig, recording: Recording, program: &[Action]) -> Recorded {
    let mut node = rig.start();
    States(&rig.supervisor).record(recording).unwrap();
    for action in program {
        drop(node.attempt(action));
    }
    States(&rig.supervisor).finish().unwrap()
}

/// Other tests start processes too, so an id may be in use for a moment.
pub(crate) fn restore(rig: &Rig, state: &State) -> Files {
    wait_until("the state is restored", || {
        let restored = States(&rig.supervisor).restore(state.number).unwrap();
        matches!(restored, Restored::Done(_))
    });
    files_in(&rig.path(""))
}

/// Runs `program` again, and crashes it at that `moment` in the way of `state`.
fn crash(rig: &Rig, program: &[Action], moment: &Moment, state: &State) -> Files {
    let mut point = CrashPoint::new(moment.call.call, moment.call.pattern.clone());
    point.is_after = moment.is_after;
    point.is_within = state.is_cut;
    point.nth = moment.call.count.try_into().unwrap();
    let mut node = rig.start();
    rig.supervisor.arm(point).unwrap();
    node.send(&Action::All(program.to_vec()));
    wait_until("the point is reached", || {
        rig.supervisor.fired().unwrap().is_some()
    });
    match state.loss.map(|loss| rig.cut_power_as(node, loss)) {
        None | Some(Ok(_) | Err(SupervisorError::NoWrites { .. })) => files_in(&rig.path("")),
        Some(Err(error)) => panic!("{error}"),
    }
}

#[test]
fn each_saved_state_is_that_of_a_real_crash_at_the_same_call() {
    let mut kinds = HashSet::new();
    for seed in 0..4 {
        let new_rig = || {
            let rig = Rig::new();
            if seed == 3 {
                rig.supervisor.make_strict().unwrap();
            }
            rig
        };
        let mut random = Rng::with_seed(seed);
        let mut program = vec![Action::MakeFolder("folder".to_owned())];
        program.extend((0..6).map(|_| file_model::action(&mut random)));
        // These cross the end of a chunk, and leave a hole.
        program.push(open("folder/large", Use::Pwrite(195_000, vec![7; 5000])));
        program.extend((0..3).map(|_| file_model::action(&mut random)));
        program.push(fsync("folder/large"));
        program.extend((0..8).map(|_| journal::unsynced_action(&mut random)));
        let rig = new_rig();
        let moments = record(&rig, WITH_LOSSES, &program).moments;
        let all = moments.iter();
        let mut all: Vec<_> = all
            .flat_map(|moment| moment.states.iter().map(move |state| (moment, state)))
            .collect();
        // Each is restored over another one.
        random.shuffle(&mut all);
        let mut contents = BTreeMap::new();
        for (moment, state) in all {
            let saved = restore(&rig, state);
            let place = format!("seed {seed}: {state:?} of {moment:?}");
            assert!(
                saved == crash(&new_rig(), &program, moment, state),
                "{place}"
            );
            let first = contents.entry(state.content).or_insert(saved.clone());
            assert!(*first == saved, "{place}");
            kinds.insert((
                state.loss.map(|it| std::mem::discriminant(&it)),
                state.is_cut,
            ));
        }
    }
    assert_eq!(kinds.len(), 6, "a kind of crash was never saved");
}

#[test]
fn a_sync_adds_no_state_for_a_kill() {
    let program = [append("log", "x"), fsync("log")];
    let moments = record(&Rig::new(), WITH_LOSSES, &program).moments;
    let contents = |call, is_after| {
        let mut all = moments.iter();
        let moment = all.find(|it| (it.call.call, it.is_after) == (call, is_after));
        [0, 1].map(|index| moment.unwrap().states[index].content)
    };
    let [written, empty] = contents(FileCall::Writes, true);
    assert_ne!(written, empty);
    assert_eq!(contents(FileCall::Syncs, false), [written, empty]);
    assert_eq!(contents(FileCall::Syncs, true), [written, written]);
}

#[test]
fn what_a_kill_has_left_unsynced_is_unsynced_in_its_restored_state() {
    let rig = Rig::new();
    let program = [append("log", "a"), fsync("log"), append("log", "b")];
    let moments = record(&rig, WITH_LOSSES, &program).moments;
    restore(&rig, &moments.last().unwrap().states[0]);
    assert_eq!(rig.text("log"), "ab");
    rig.cut_power(rig.start()).unwrap();
    assert_eq!(rig.text("log"), "a");
}

#[test]
fn a_restored_file_has_its_time_and_its_attributes() {
    let rig = Rig::new();
    let path = rig.path("object");
    let time = UNIX_EPOCH + Duration::from_secs(1000);
    fs::File::create(&path).unwrap().set_modified(time).unwrap();
    // Not all file systems have them.
    let has_attributes = setxattr(&path, "user.owner", b"a", XattrFlags::empty()).is_ok();
    let moments = record(&rig, WITH_LOSSES, &[Action::Unlink("object".to_owned())]).moments;

    restore(&rig, &moments[0].states[0]);

    assert_eq!(path.metadata().unwrap().modified().unwrap(), time);
    let size = getxattr(&path, "user.owner", &mut [0; 8][..]);
    assert_eq!(size.ok(), has_attributes.then_some(1));
}

#[test]
fn a_state_never_has_half_of_the_stores_of_another_thread() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&Action::Background(Box::new(Action::CountInMapping)));
    States(&rig.supervisor).record(WITH_LOSSES).unwrap();
    for name in ["a", "b", "c", "d", "e", "f"] {
        node.run(&append(name, "x"));
    }
    let moments = States(&rig.supervisor).finish().unwrap().moments;
    drop(node);
    let mut counts = HashSet::new();
    for moment in &moments {
        let (.., content) = &restore(&rig, &moment.states[0])[Path::new("counters")];
        let first = u64::from_ne_bytes(*content.first_chunk().unwrap());
        let last = u64::from_ne_bytes(*content.last_chunk().unwrap());
        assert!(first == last || first == last + 1, "{first} and {last}");
        counts.insert(first);
    }
    assert!(counts.len() > 1, "no store was seen");
}

#[test]
fn a_recording_does_not_interrupt_a_wait() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&Action::Background(Box::new(Action::PollForever)));
    wait_until("it polls", || node.is_in_call(libc::SYS_epoll_wait));
    States(&rig.supervisor).record(WITH_LOSSES).unwrap();
    // The thread that polls would answer with its error.
    for name in ["a", "b", "c"] {
        node.run(&append(name, "x"));
    }
    wait_until("it polls again", || node.is_in_call(libc::SYS_epoll_wait));
}

#[test]
fn a_stall_ends_before_the_time_of_its_moment() {
    let recording = Recording {
        stalls: true,
        ..Recording::default()
    };
    let began = Instant::now();
    let moments = record(&Rig::new(), recording, &vec![append("log", "x"); 2]).moments;
    let stalled: Vec<_> = moments.iter().filter(|it| it.has_stalled).collect();
    assert_eq!(stalled.len(), 1);
    assert_eq!((stalled[0].call.count, stalled[0].is_after), (2, false));
    assert!((stalled[0].instant() - began).as_millis() >= 100);
}

#[test]
fn a_sync_of_several_pages_is_saved_among_many_small_ones() {
    let mut program = Vec::new();
    for size in [[1; 16], [9000; 16]].concat().into_iter().take(17) {
        program.extend([append("log", &"x".repeat(size)), fsync("log")]);
    }
    let moments = record(&Rig::new(), WITH_LOSSES, &program).moments;
    let syncs = moments.iter().filter(|it| !it.is_after);
    let syncs = syncs.filter(|it| it.call.call == FileCall::Syncs);
    let counts: Vec<u64> = syncs.map(|it| it.call.count).collect();
    assert_eq!(counts, (1..=17).collect::<Vec<_>>());
}

#[test]
fn a_node_with_state_elsewhere_has_no_moments() {
    let elsewhere = tempfile::tempdir().unwrap();
    let outside = elsewhere.path().join("log");
    for (file, is_saved) in [("../beside", true), (outside.to_str().unwrap(), false)] {
        let program = [append("log", "x"), append(file, "x")];
        let recorded = record(&Rig::new(), WITH_LOSSES, &program);
        assert_eq!(!recorded.moments.is_empty(), is_saved);
        assert_eq!(
            recorded.obstacle.is_none_or(|it| !it.contains(file)),
            is_saved
        );
    }
}

#[test]
fn a_state_is_not_restored_while_a_process_has_an_id_of_its_node() {
    let rig = Rig::new();
    let mut node = rig.start();
    States(&rig.supervisor).record(WITH_LOSSES).unwrap();
    node.run(&append("log", "x"));
    let moments = States(&rig.supervisor).finish().unwrap().moments;
    // The supervisor kills it, and it keeps its id until it is waited for.
    let restored = States(&rig.supervisor).restore(moments[0].states[0].number);
    std::assert_matches!(restored, Ok(Restored::IdInUse));
    assert_eq!(rig.text("log"), "x");
}

#[test]
fn the_seed_chooses_one_later_call_among_each_twice_as_many() {
    let later = |seed| {
        let recording = Recording {
            seed,
            ..Recording::default()
        };
        let moments = record(&Rig::new(), recording, &vec![append("log", "x"); 64]).moments;
        let counts = moments
            .iter()
            .filter(|it| it.is_after)
            .map(|it| it.call.count);
        counts.filter(|it| *it > 16).collect::<Vec<_>>()
    };
    let all: HashSet<Vec<u64>> = (0..4).map(later).collect();
    assert!(all.len() > 1, "{all:?}");
    assert!(
        all.iter().all(|it| matches!(it[..], [17..=32, 33..=64])),
        "{all:?}"
    );
}

#[test]
fn a_kill_can_cut_a_write_at_a_page_also_if_no_power_is_lost() {
    let rig = Rig::in_scope(Rig::new().root, |it| it.keeps_power = true);
    fs::write(rig.path("file"), [1; 6000]).unwrap();
    let write = open("file", Use::Pwrite(4000, vec![2; 4000]));
    let moments = record(&rig, Recording::default(), &[write]).moments;
    let mut states = moments.iter().flat_map(|it| &it.states);

    restore(&rig, states.find(|it| it.is_cut).unwrap());

    let expected = [&[1; 4000][..], &[2; 96], &[1; 1904]].concat();
    assert!(fs::read(rig.path("file")).unwrap() == expected);
}

#[test]
fn a_direct_overwrite_can_be_torn() {
    let rig = Rig::new();
    fs::write(rig.path("file"), vec![1; 65_536]).unwrap();
    States(&rig.supervisor).record(WITH_LOSSES).unwrap();
    let script = "yes | dd of=file bs=64K count=1 iflag=fullblock status=none oflag=direct conv=notrunc; echo $? >&0";
    if rig.shell(script).line().unwrap() != "0" {
        return eprintln!("skipped, since this file system has no O_DIRECT");
    }
    let moments = States(&rig.supervisor).finish().unwrap().moments;
    let mut states = moments.iter().flat_map(|it| &it.states);

    restore(
        &rig,
        states
            .find(|it| matches!(it.loss, Some(Loss::Torn(_))))
            .unwrap(),
    );

    let text = rig.text("file");
    assert!(text.starts_with('y') && text.ends_with('\u{1}'));
}

#[test]
fn a_restore_gives_a_folder_its_time_and_writes_through_no_link() {
    let (rig, project) = (Rig::new(), tempfile::tempdir().unwrap());
    let outside = project.path().join("seed");
    fs::write(&outside, "of the project").unwrap();
    fs::create_dir(rig.path("d")).unwrap();
    fs::write(rig.path("d/base"), "of the node").unwrap();
    let time = UNIX_EPOCH + Duration::from_secs(1000);
    fs::File::open(rig.path("d"))
        .unwrap()
        .set_modified(time)
        .unwrap();
    let link = Action::Link(outside.display().to_string(), "d/base".into());
    let moments = record(&rig, WITH_LOSSES, &[Action::Unlink("d/base".into()), link]).moments;

    // The power loss after the link has undone both calls.
    for state in [&moments[0].states[0], &moments.last().unwrap().states[1]] {
        restore(&rig, state);
        assert_eq!(rig.text("d/base"), "of the node");
        assert_eq!(rig.path("d").metadata().unwrap().modified().unwrap(), time);
    }
    assert_eq!(fs::read_to_string(outside).unwrap(), "of the project");
}
