//! A step that damages the store of a projection node. No event can make its views differ from a replay.

use std::{fs, os::unix::fs::FileExt as _};

use cucumber::when;
use trellis::{NodeRef, StepError, StepResult, TrellisWorld};

/// A part of each stored view, and what replaces it.
const RIGHT: &[u8] = br#""disordered":0"#;
const WRONG: &[u8] = br#""disordered":1"#;

/// Changes all views in the data file that the node has open.
#[when(expr = "the stored views of {node} are damaged")]
async fn damage(world: &mut TrellisWorld, node: NodeRef) -> StepResult {
    let name = world.resolve(&node).await?;
    let instance = world.cluster()?.node(&name)?.instance.clone();
    let pid = instance.unwrap_or_default().replace("pid ", "");
    let open = fs::read_dir(format!("/proc/{pid}/fd"))?.flatten();
    let mut open = open.filter_map(|file| fs::read_link(file.path()).ok());
    let path = open.find(|path| path.ends_with("mdbx.dat"));
    let path = path.ok_or_else(|| StepError::new(format!("{name} has no open store")))?;
    let file = fs::File::options().write(true).open(&path)?;
    // A running node may reuse a page between the search and the write.
    world.cluster()?.pause(&name).await?;
    let mut damaged = 0;
    for (bytes, offset) in fs::read(&path)?.windows(RIGHT.len()).zip(0..) {
        if bytes == RIGHT {
            file.write_all_at(WRONG, offset)?;
            damaged += 1;
        }
    }
    world.cluster()?.resume(&name).await?;
    if damaged == 0 {
        return Err(StepError::new(format!("{name} has stored no view")));
    }
    Ok(())
}
