//! The main loop of a supervisor process.
//!
//! It has one thread, since only the thread that seized a process may control it.
//! So a request never overlaps the inspection of a call.

use std::{
    fs::File,
    io::{self, BufReader},
    os::fd::{AsFd, BorrowedFd},
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{read, retry_on_intr},
    process::{Resource, getrlimit, setrlimit},
};

use crate::{
    SupervisorError, attach,
    disk::Disk,
    notification::Listener,
    protocol::{self, Request},
    sys,
    tracer::Tracer,
};

/// Serves the requests of `input`, and the new processes that announce themselves on `arrivals`.
///
/// It returns when the harness closes `input`, also after `kill -9`. The kernel then kills all traced processes.
pub(crate) fn serve(input: impl AsFd, output: impl AsFd, arrivals: impl AsFd) -> io::Result<()> {
    let input = File::from(input.as_fd().try_clone_to_owned()?);
    let output = File::from(output.as_fd().try_clone_to_owned()?);
    let mut requests = BufReader::new(&input);
    let Request::Start(scope) = protocol::receive(&mut requests)? else {
        return Err(io::ErrorKind::InvalidData.into());
    };
    allow_many_files();
    let _ = rustix::thread::set_name(c"supervisor");
    let stops = sys::child_signals()?;
    let tracer = Tracer::new(&scope);
    protocol::send(&output, &tracer.as_ref().map(drop))?;
    let mut tracer = tracer.map_err(io::Error::other)?;
    let mut listeners: Vec<Listener> = Vec::new();
    loop {
        let timeout = tracer
            .next_work()
            .and_then(|wait| Timespec::try_from(wait).ok());
        let sources = [stops.as_fd(), arrivals.as_fd(), input.as_fd()].into_iter();
        let events = await_events(sources.chain(listeners.iter().map(AsFd::as_fd)), timeout)?;
        let [stopped, arrived, asked] = [0, 1, 2].map(|it| !events[it].is_empty());
        for (index, event) in events[3..].iter().enumerate().rev() {
            if event.contains(PollFlags::IN) {
                tracer.on_notification(&listeners[index])?;
            } else if event.contains(PollFlags::HUP) {
                listeners.remove(index);
            }
        }
        if stopped {
            tracer.handle_first_stop()?;
            // Before the last look, so that a later stop signals again.
            read(&stops, &mut [0; size_of::<libc::signalfd_siginfo>()])?;
            tracer.handle_stops()?;
        }
        if arrived {
            listeners.extend(attach::admit(&arrivals, |process| tracer.seize(process))?);
        }
        if asked {
            answer(&mut tracer, protocol::receive(&mut requests)?, &output)?;
        }
        tracer.release_syncs()?;
        tracer.end_due_stall()?;
        tracer.tick();
    }
}

fn await_events<'a>(
    sources: impl Iterator<Item = BorrowedFd<'a>>,
    timeout: Option<Timespec>,
) -> io::Result<Vec<PollFlags>> {
    let sources = sources.map(|it| PollFd::from_borrowed_fd(it, PollFlags::IN));
    let mut sources: Vec<_> = sources.collect();
    retry_on_intr(|| poll(&mut sources, timeout.as_ref()))?;
    Ok(sources.iter().map(PollFd::revents).collect())
}

fn answer(tracer: &mut Tracer, request: Request, output: &File) -> io::Result<()> {
    type Answer<T> = Result<T, SupervisorError>;
    match request {
        Request::Start(_) => Err(io::ErrorKind::InvalidData.into()),
        Request::Freeze => protocol::send(output, &tracer.freeze()),
        Request::Undo(loss) => protocol::send(output, &tracer.undo(loss)),
        Request::WriteBack => protocol::send(
            output,
            &tracer.disk("write back").and_then(Disk::write_back),
        ),
        Request::FreeSpace => {
            let _ = tracer.disk("free space").map(Disk::commit_journal);
            protocol::send(output, &Answer::Ok(()))
        }
        Request::MakeStrict => protocol::send(
            output,
            &tracer.disk("change the rules").map(Disk::make_strict),
        ),
        Request::Arm(point) => protocol::send(output, &tracer.arm(point)),
        Request::Fired => protocol::send(output, &Answer::Ok(tracer.points.fired())),
        Request::Disarm => protocol::send(output, &Answer::Ok(tracer.disarm()?)),
        Request::TakeCalls => protocol::send(output, &Answer::Ok(tracer.points.take_counts())),
        Request::BlindSpots => protocol::send(output, &Answer::Ok(&tracer.blind_spots)),
        Request::Record(recording) => protocol::send(output, &tracer.record(recording)),
        Request::HeldFor => protocol::send(output, &Answer::Ok(tracer.held_for())),
        Request::EndRecording => protocol::send(output, &Answer::Ok(tracer.end_recording()?)),
        Request::Restore(number) => protocol::send(output, &tracer.restore(number)),
        Request::Export(number, target) => protocol::send(output, &tracer.export(number, &target)),
        Request::SaveFolder(folder) => protocol::send(output, &tracer.save_folder(&folder)),
        Request::SaveEnd => protocol::send(output, &tracer.save_end()),
        Request::Place(number, target) => protocol::send(output, &tracer.place(number, &target)),
        Request::Compare(base, number) => protocol::send(output, &tracer.compare(base, number)),
        Request::PastCalls => protocol::send(
            output,
            &tracer.disk("list its last calls").map(|it| it.last_calls()),
        ),
        Request::Forget => {
            tracer.forget();
            protocol::send(output, &Answer::Ok(()))
        }
        Request::SetSyncs(syncs) => protocol::send(output, &tracer.set_syncs(syncs)),
        Request::DisturbedSyncs => protocol::send(output, &Answer::Ok(tracer.syncs.disturbed)),
        Request::SetClock(offset_ns) => protocol::send(output, &tracer.set_clock(offset_ns)),
        Request::Clock => protocol::send(output, &tracer.clock().map(|it| it.report())),
        Request::IsPaused(process) => {
            protocol::send(output, &Answer::Ok(tracer.is_paused(process)))
        }
        Request::IsResumed(process) => {
            protocol::send(output, &Answer::Ok(tracer.is_resumed(process)))
        }
    }
}

/// The undo log holds a descriptor for each unsynced file.
fn allow_many_files() {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    let _ = setrlimit(Resource::Nofile, limit);
}
