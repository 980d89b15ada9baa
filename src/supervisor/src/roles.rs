//! The roles that a copy of this program takes to supervise a node.

use std::{env, io, process, sync::atomic::Ordering};

use ctor::declarative::ctor;

use crate::{
    check, container, serve,
    sys::{ENTERED, PROBE, ROLE, SUPERVISE},
};

// The harness may be any program, such as a test binary, so its copies take their role before `main`.
ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        take_role();
    }
}

fn take_role() {
    ENTERED.store(true, Ordering::Relaxed);
    let served = match env::var(ROLE).as_deref() {
        Ok(SUPERVISE) => serve::serve(io::stdin(), io::stdin(), io::stdout()),
        Ok(PROBE) => check::probe(),
        Ok(role) => match container::take_role(role) {
            Some(ended) => ended,
            None => return,
        },
        Err(_) => return,
    };
    // The exit code is the only channel that is certain to work.
    process::exit(served.map_or_else(|error| error.raw_os_error().unwrap_or(255), |()| 0));
}
