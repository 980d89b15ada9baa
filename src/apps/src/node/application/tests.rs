//! The command and files that a node gets.

use std::fs;

use trellis_bootstrap::{FileMode, NodePort};

use super::*;

const FILE: &str = r#"
program = "bin/server"
args = ["--listen={{ node.http.listen }}", "--peers={{ nodes | length }}"]
env = { COLOR = "{{ values.color }}", TOKEN = "{{ secrets.token }}" }
ports = { http = 80 }
values = { color = "red", limits = [1, 2] }
nodes.NODE_2.values = { color = "blue" }
secrets = { token = "env(PATH)" }

[files]
"server.yaml" = """
peers: [{% for it in nodes %}{{ it.http.url }}{{ ", " if not loop.last }}{% endfor %}]
limits: {{ values.limits }}
"""
"token" = "{{ secrets.token }}"
"raw" = { raw = "{{ no template }}" }
"copy" = { from = "app.toml" }
"#;

fn plan(index: u64) -> NodePlan {
    let listen = format!("127.0.0.1:{index}000").parse().unwrap();
    NodePlan {
        name: format!("NODE_{index}").parse().unwrap(),
        index,
        network: "net-1".to_owned(),
        founding: true,
        ports: [("http".parse().unwrap(), NodePort::at(listen, "http"))].into(),
        config_dir: "/config".into(),
        data_dir: "/data".into(),
    }
}

#[test]
fn a_node_gets_its_command_and_files() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("app.toml");
    fs::write(&file, FILE).unwrap();
    let app = FileApp::load(&file).unwrap();
    let secret = std::env::var("PATH").unwrap();

    let files = app.artifacts(&plan(2), &[plan(1).as_peer()]).unwrap();
    let content = |path: &str| {
        let file = files.iter().find(|file| file.path == path).unwrap();
        (
            String::from_utf8_lossy(&file.content).into_owned(),
            file.mode,
        )
    };
    let yaml = "peers: [http://127.0.0.1:1000, http://127.0.0.1:2000]\nlimits: [1, 2]\n";
    assert_eq!(content("server.yaml"), (yaml.to_owned(), FileMode::PUBLIC));
    assert_eq!(content("token"), (secret.clone(), FileMode::PRIVATE));
    assert_eq!(content("raw").0, "{{ no template }}");
    assert_eq!(content("copy").0, FILE);
    assert_eq!(app.config_artifact(), Some("server.yaml"));

    let command = app.command(&plan(2));
    assert_eq!(command.program, Some(folder.path().join("bin/server")));
    assert_eq!(command.args, ["--listen=127.0.0.1:2000", "--peers=2"]);
    assert_eq!(command.env["COLOR"], "blue");
    assert_eq!(command.env["TOKEN"], secret);
    assert_eq!(app.command(&plan(1)).env["COLOR"], "red");
}
