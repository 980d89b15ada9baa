//! Saves and restores a data folder.

use crate::{Case, Cost, Project};

pub(crate) const CASES: &[Case] = &[Case::new("snapshots: files of 16 KiB", 500, "cp", files)];

/// Both sides first copy the files into the data folder.
fn files(project: &Project, count: usize) -> [Cost; 2] {
    project.shell(&format!(
        "mkdir files; head -c {}K /dev/urandom | split -a 4 -b 16K - files/",
        16 * count
    ));
    project.write(
        "apps/files.toml",
        "program = 'sh'\nargs = ['-c', 'echo up; exec sleep 1000']\nready = ['log up']
        init = ['run cp -a {{ app.dir }}/../files {{ node.data }}']",
    );
    let ours = project.scenario(
        r#"Given a cluster of 1 node
        When I create a snapshot "backup" of NODE_1
        And I stop NODE_1
        And I restore NODE_1 from snapshot "backup" of NODE_1
        And I start NODE_1"#,
    );
    let copies =
        "cp -a files data; cp -a data saved; rm -r data; cp -a saved data; rm -r data saved";
    [ours, project.shell(copies)]
}
