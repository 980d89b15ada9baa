//! Requests to a stub, while a step waits for their count. The costs leave out the client.

use std::fs;

use crate::{Case, Cost, Project};

pub(crate) const CASES: &[Case] = &[Case::new("stubs: requests", 5_000, "nginx", requests)];

fn requests(project: &Project, count: usize) -> [Cost; 2] {
    let send = |address: &str| {
        let url = format!("http://{address}/charges?n=[1-{count}]");
        project.shell(&format!("curl -fsS --json '{{\"cart\": 1}}' '{url}'"));
    };
    let file = project.path("address");
    project.write_scenario(&format!(
        "Given a cluster of 1 node
        When I run \"sh -c 'echo {{{{ node.http.address }}}} > {}'\" on NODE_1
        Then NODE_1 has received {count} or more requests for POST /charges within 2 minutes",
        file.display()
    ));
    let ours = project.start_trellis("test --app stub");
    let address = || fs::read_to_string(&file).unwrap_or_default();
    ours.wait_until(|_| address().ends_with('\n'));
    send(address().trim());
    let ours = ours.finish(0);
    let (nginx, address) = project.nginx("{}");
    send(&address.to_string());
    [ours, nginx.interrupt(0)]
}
