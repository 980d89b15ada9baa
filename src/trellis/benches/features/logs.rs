//! A wait for the last line of a long log, and a count of its lines.

use crate::{Case, Cost, Project};

pub(crate) const CASES: &[Case] = &[Case::new("logs: lines", 100_000, "grep", lines)];

fn lines(project: &Project, count: usize) -> [Cost; 2] {
    let line = "2026-01-01T00:00:00Z INFO server: answered GET /orders/& with 200 in 3 ms";
    project.shell(&format!("seq {count} | sed 's|.*|{line}|' > lines"));
    project.write(
        "apps/logger.toml",
        "program = 'sh'\nargs = ['-c', 'echo up; cat $0/../lines; echo done; exec sleep 1000', '{{ app.dir }}']\nready = ['log up']",
    );
    let ours = project.scenario(&format!(
        "Given a cluster of 1 node\nThen NODE_1 logs \"done\" within 1 minute\nAnd NODE_1 has logged exactly {count} lines matching \"orders/[0-9]+\""
    ));
    let grep = "cat lines > log; grep -c done log || grep -Ec 'orders/[0-9]+' log";
    [ours, project.shell(grep)]
}
