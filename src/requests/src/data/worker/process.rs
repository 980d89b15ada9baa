//! The inside of a worker process.
//!
//! The harness may be any program, such as a test binary whose `main` knows nothing of workers.
//! So a process becomes a worker before `main`, in a function that the loader calls.

use std::{
    env, io,
    os::{fd::AsFd as _, unix::net::UnixStream},
    panic::{self, AssertUnwindSafe},
    process,
    sync::{
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
};

use ctor::declarative::ctor;

use super::{Job, MEMORY_BYTES_MAX, read_message, write_message};
use crate::data::{filter::Interpreter, template::limits};

/// The environment variable that makes a process a worker.
pub(super) const VARIABLE: &str = "__TRELLIS_WORKER";
/// The stack of a job. It is smaller than that on which the harness renders a template after its trial.
const STACK_BYTES: usize = super::LARGE_STACK_BYTES / 2;

static WAS_CALLED: AtomicBool = AtomicBool::new(false);

/// Whether a copy of this program would become a worker.
pub(super) fn is_available() -> bool {
    WAS_CALLED.load(Ordering::Relaxed)
}

ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        take_role();
    }
}

fn take_role() {
    if env::var_os(VARIABLE).is_some() {
        // It returns when the harness has closed the socket.
        let _ = serve();
        process::exit(1);
    }
    WAS_CALLED.store(true, Ordering::Relaxed);
}

fn serve() -> io::Result<()> {
    trellis_os::own_process::limit_memory(MEMORY_BYTES_MAX)?;
    let mut socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut replies = socket.try_clone()?;
    let (sender, jobs) = mpsc::channel::<(Job, String)>();
    // This thread keeps reading, so that an endless job ends with the harness.
    thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(move || {
            let mut interpreter = Interpreter::default();
            for (job, input) in jobs {
                let work = AssertUnwindSafe(|| work(&mut interpreter, job, &input));
                let result = panic::catch_unwind(work);
                let _ = match result.unwrap_or_else(|_| Err("its interpreter panicked".to_owned()))
                {
                    Ok(output) => write_message(&mut replies, "", &output),
                    Err(error) => write_message(&mut replies, &error, ""),
                };
            }
        })?;
    loop {
        let (job, input) = read_message(&mut socket)?;
        let job = serde_json::from_str(&job)?;
        sender.send((job, input)).map_err(io::Error::other)?;
    }
}

fn work(interpreter: &mut Interpreter, job: Job, input: &str) -> Result<String, String> {
    match job {
        Job::Filter {
            code,
            bindings,
            text_form,
            is_plain_jq,
        } => interpreter.run(&code, &bindings, input, text_form, is_plain_jq),
        Job::Template { variables } => {
            limits::trial(input, &variables);
            Ok(String::new())
        }
    }
}
