//! What happens to a thread in a file call: a power cut, a crash point or a slow disk may hold it.

use std::{
    io, mem,
    path::{Path, PathBuf},
};

use super::{State, Tracer, recording::Entered, stops::unless_killed};
use crate::{
    FileCall, PointAction, Syncs,
    abi::{Call, Register},
    disk::{Cut, Inspected, Operation, OutsideCall, Pending, in_data},
    notification::Listener,
    past::Fate,
    syncs::Waiting,
    sys::{self, Control},
    tracee::Tracee,
};

/// The work at the exit of a file call.
#[derive(Debug, Default)]
pub(super) struct Exit {
    pending: Option<Pending>,
    /// Its name, if the crash point waits for its end.
    point: Option<(FileCall, PathBuf)>,
    /// Set if a recording does.
    recorded: Option<Entered>,
    /// Set if either may need it.
    cut: Option<Cut>,
    /// Set if a command names a path outside its folder.
    outside: Option<OutsideCall>,
}

/// Where a crash point holds a thread.
#[derive(Debug)]
pub(super) enum AtPoint {
    Entry,
    /// With what remains to do, and the result of the call.
    Exit(Option<Pending>, i64),
}

impl Tracer {
    pub(crate) fn on_notification(&mut self, listener: &Listener) -> io::Result<()> {
        let Some(notification) = listener.receive()? else {
            return Ok(());
        };
        let tracee = notification.tracee;
        if self.enter_without_stop(tracee, &notification.call) {
            return listener.allow(&notification);
        }
        self.threads.entry(tracee).or_default().state = State::Diverted;
        unless_killed(sys::control(tracee.0, Control::Interrupt, 0))
    }

    /// Records a call, unless it may be held or its exit must be seen. Returns whether it may run.
    fn enter_without_stop(&mut self, tracee: Tracee, call: &Call) -> bool {
        let is_held = self.frozen.is_some() || self.is_crashing();
        let is_recording = self.active_recorder().is_some();
        let Some(operation) = Operation::of(call).filter(|_| !is_held) else {
            return false;
        };
        self.note_write(tracee, &operation);
        let Some(disk) = &mut self.disk else {
            return false;
        };
        let call = match disk.try_inspect(tracee, operation) {
            Ok(Some(call)) => call,
            other => return other.is_ok(),
        };
        if call.may_need_exit() || call.waits_for_disk() && !self.syncs.is_normal() {
            return false;
        }
        if let Some((kind, path)) = &call.point {
            if is_recording || self.points.may_hold(*kind, path) {
                return false;
            }
            self.points.count(*kind, path);
        }
        disk.enter(tracee, call).is_none()
    }

    pub(super) fn on_file_call(&mut self, tracee: Tracee, operation: Operation) -> State {
        let disk = self.disk.as_ref();
        let outside = disk.and_then(|it| it.inspect_outside(tracee, &operation));
        match self.hold_or_enter(tracee, operation) {
            State::Running => State::from(Exit {
                outside,
                ..Exit::default()
            }),
            State::Disk(mut exit) => {
                exit.outside = outside;
                State::Disk(exit)
            }
            held => held,
        }
    }

    fn hold_or_enter(&mut self, tracee: Tracee, operation: Operation) -> State {
        if self.frozen.is_some() {
            return State::Held;
        }
        if self.is_crashing() {
            return State::AtPoint(AtPoint::Entry);
        }
        self.note_write(tracee, &operation);
        let Some(disk) = &mut self.disk else {
            return State::Running;
        };
        let Some(call) = disk.inspect(tracee, operation) else {
            return State::Running;
        };
        if let Some((kind, path)) = &call.point {
            // Sockets, and logs beside the data, work during a stall, so that an early answer can leave.
            if in_data(path)
                && (self.points.in_effect() == Some(PointAction::Stall)
                    || self
                        .active_recorder()
                        .is_some_and(|it| it.stalls(tracee, *kind, path)))
            {
                return State::AtPoint(AtPoint::Entry);
            }
            self.points.count(*kind, path);
            if self.holds_at(*kind, path, false, true) {
                if self.points.in_effect() == Some(PointAction::FailWrite) {
                    return self.fail_write(tracee, *kind, path);
                }
                return State::AtPoint(AtPoint::Entry);
            }
        }
        if self.syncs.is_normal() || !call.waits_for_disk() {
            return self.enter(tracee, call);
        }
        let disk = self.disk.as_mut();
        let sync = disk.and_then(|it| it.begin_sync(tracee, &call));
        self.syncs.push(tracee, sync, call.point);
        State::Held
    }

    pub(super) fn on_file_exit(&mut self, tracee: Tracee, exit: Exit) -> io::Result<State> {
        let mut result = tracee.registers()?[Register::Result].cast_signed();
        if let Some((disk, call)) = self.disk.as_mut().zip(exit.outside)
            && let Some(corrected) = disk.leave_outside(&call, result)
        {
            result = corrected;
            tracee.set(&[(Register::Result, result.cast_unsigned())])?;
        }
        // A crash may come between the two halves of a synchronous write.
        let (sync, change) = match exit.pending {
            Some(pending) if pending.is_sync() => (Some(pending), None),
            pending => (None, pending),
        };
        self.leave(tracee, change, result);
        let cut = exit.cut.filter(|it| it.is_whole(result));
        if let Some(entered) = exit.recorded.filter(|_| result >= 0) {
            self.record_exit(tracee, &entered, cut.as_ref());
        }
        let cut = cut.filter(|_| self.points.cuts());
        let disk_and_cut = self.disk.as_ref().zip(cut.as_ref());
        let can_cut = disk_and_cut.is_some_and(|(disk, it)| disk.rollback_of(it).is_some());
        if let Some((kind, path)) = exit.point.filter(|_| result >= 0)
            && self.holds_at(kind, &path, true, can_cut || !self.points.cuts())
        {
            if let Some((disk, cut)) = self.disk.as_ref().zip(cut) {
                disk.apply_cut(&cut)?;
            }
            return Ok(State::AtPoint(AtPoint::Exit(sync, result)));
        }
        self.leave(tracee, sync, result);
        Ok(State::Running)
    }

    /// Runs or fails the syncs that are due.
    pub(crate) fn release_syncs(&mut self) -> io::Result<()> {
        while !self.holds_syncs()
            && let Some(due) = self.syncs.pop_due()
        {
            let tracee = due.tracee;
            let state = self.release(due);
            unless_killed(state.and_then(|it| self.resume(tracee, it, 0)))?;
        }
        Ok(())
    }

    /// Ends the crash point, and lets the threads go on that it holds.
    pub(crate) fn disarm(&mut self) -> io::Result<()> {
        self.points.disarm();
        self.release_held(None)
    }

    /// Lets the threads go on that wait at a point, beginning with `first`.
    pub(super) fn release_held(&mut self, first: Option<Tracee>) -> io::Result<()> {
        let mut held = Vec::new();
        for (tracee, thread) in &mut self.threads {
            match mem::take(&mut thread.state) {
                State::AtPoint(place) => held.push((*tracee, place)),
                other => thread.state = other,
            }
        }
        held.sort_by_key(|(tracee, _)| Some(*tracee) != first);
        for (tracee, place) in held {
            let state = match place {
                _ if self.frozen.is_some() => Ok(State::Held),
                AtPoint::Entry => self.on_intercepted(tracee),
                AtPoint::Exit(pending, result) => {
                    self.leave(tracee, pending, result);
                    Ok(State::Running)
                }
            };
            unless_killed(state.and_then(|it| self.resume(tracee, it, 0)))?;
        }
        Ok(())
    }

    pub(super) fn holds_syncs(&self) -> bool {
        let action = self.points.in_effect();
        self.frozen.is_some() || matches!(action, Some(PointAction::Crash | PointAction::Stall))
    }

    fn is_crashing(&self) -> bool {
        self.points.in_effect() == Some(PointAction::Crash)
    }

    /// Whether the crash point fires at this call, and holds its thread.
    fn holds_at(&mut self, call: FileCall, path: &Path, is_after: bool, is_suitable: bool) -> bool {
        let action = self.points.reach(call, path, is_after, is_suitable);
        if action == Some(PointAction::FailSyncs) {
            self.change_syncs(Syncs::Failing);
            return false;
        }
        action.is_some()
    }

    fn fail_write(&mut self, tracee: Tracee, call: FileCall, path: &Path) -> State {
        // The thread may have been killed.
        let _ = tracee.fail_call(libc::ENOSPC);
        self.syncs.note_failed_write();
        if let Some(disk) = &mut self.disk {
            disk.note_past(call, path, Fate::NoSpace);
        }
        State::Running
    }

    fn enter(&mut self, tracee: Tracee, call: Inspected) -> State {
        let point = self.awaited_after(call.point.as_ref());
        let recorded = self.record_entry(tracee, &call);
        let may_cut = point.is_some() && self.points.cuts()
            || recorded.as_ref().is_some_and(|it| it.was_chosen);
        let disk = self.disk.as_mut().filter(|_| may_cut);
        let cut = disk.and_then(|it| it.prepare_cut(&call));
        let pending = self.disk.as_mut().and_then(|it| it.enter(tracee, call));
        State::from(Exit {
            pending,
            point,
            recorded,
            cut,
            outside: None,
        })
    }

    fn leave(&mut self, tracee: Tracee, pending: Option<Pending>, result: i64) {
        if let Some((disk, pending)) = self.disk.as_mut().zip(pending) {
            disk.leave(tracee, pending, result);
        }
    }

    fn release(&mut self, due: Waiting) -> io::Result<State> {
        let (tracee, point) = (due.tracee, self.awaited_after(due.point.as_ref()));
        let Some(disk) = &mut self.disk else {
            return Ok(State::Running);
        };
        let mut fate = due.sync.is_some().then_some(Fate::Kept);
        if self.syncs.fails(&due) {
            tracee.fail_call(libc::EIO)?;
            fate = Some(Fate::IoError);
        }
        if let Some(((call, path), fate)) = due.point.as_ref().zip(fate) {
            disk.note_past(*call, path, fate);
        }
        match &due.sync {
            Some(sync) if self.syncs.is_failing() => disk.fail(sync),
            Some(sync) => disk.commit(sync),
            None if self.syncs.is_failing() => {}
            // The file may have changed while the write has waited.
            None => {
                let write = Operation::of(&tracee.call()?).and_then(|it| disk.inspect(tracee, it));
                return Ok(write.map_or(State::Running, |it| self.enter(tracee, it)));
            }
        }
        Ok(State::from(Exit {
            point,
            ..Exit::default()
        }))
    }

    fn awaited_after(&self, point: Option<&(FileCall, PathBuf)>) -> Option<(FileCall, PathBuf)> {
        let awaited = point.filter(|(call, path)| self.points.awaits(*call, path, true));
        awaited.cloned()
    }
}

impl From<Exit> for State {
    fn from(exit: Exit) -> Self {
        if exit.pending.is_none()
            && exit.point.is_none()
            && exit.recorded.is_none()
            && exit.outside.is_none()
        {
            Self::Running
        } else {
            Self::Disk(Box::new(exit))
        }
    }
}
