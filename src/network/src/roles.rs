//! The roles that a copy of this program takes for network faults.

use std::{env, io, process};

use ctor::declarative::ctor;

use crate::{
    helper, keeper,
    tunnel::{self, ROLE},
};

// The harness may be any program, such as a test binary, so its copies take their role before `main`.
ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        take_role();
    }
}

fn take_role() {
    let served = match env::var(ROLE).as_deref() {
        Ok(keeper::ROLE) => keeper::serve(),
        Ok(helper::ROUTE) => helper::serve(),
        Ok(helper::GATE) => helper::close_gate(),
        Ok(tunnel::ENTRANCE) => tunnel::serve(),
        _ => return,
    };
    if let Err(error) = &served {
        let _ = io::Write::write_all(&mut io::stderr(), format!("{error}\n").as_bytes());
    }
    process::exit(served.is_err().into());
}
