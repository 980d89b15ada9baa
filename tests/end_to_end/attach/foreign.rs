//! A foreign cluster: node processes that no harness started, and a check that they were not affected.

use std::{
    fmt::Write as _,
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpStream},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU8, Ordering},
    time::{Duration, Instant},
};

use openraft_kv::KvClient;
use tempfile::TempDir;
use trellis_domain::{Endpoint, ExternalNode};

const PROGRAM: &str = env!("CARGO_BIN_EXE_openraft-kv-node");
/// Longer than any wait here.
const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_EVERY: Duration = Duration::from_millis(10);
/// The port of all nodes; each cluster has its own addresses.
const PORT: u16 = 7100;

/// A Raft cluster of processes, which end when it is dropped.
pub(crate) struct ForeignCluster {
    folder: TempDir,
    name: String,
    hosts: Ipv4Addr,
    token: Option<String>,
    nodes: Vec<Member>,
}

/// A node, and a connection to it that must stay open.
struct Member {
    id: u8,
    process: Option<Child>,
    connection: Option<TcpStream>,
}

impl ForeignCluster {
    /// Starts a cluster of `size` nodes and waits until they answer.
    pub(crate) fn start(size: u8) -> Self {
        let mut foreign = Self::prepare(size);
        for id in 1..=size {
            foreign.spawn(id);
        }
        foreign
    }

    /// A cluster without processes, for nodes that start later.
    pub(crate) fn prepare(size: u8) -> Self {
        static CLUSTERS: AtomicU8 = AtomicU8::new(1);
        let number = CLUSTERS.fetch_add(1, Ordering::Relaxed);
        let [.., pid_high, pid_low] = std::process::id().to_be_bytes();
        // Each cluster has its own loopback addresses, so its ports are free.
        let hosts = Ipv4Addr::new(127, 100 + number, pid_high, pid_low);
        Self {
            folder: tempfile::tempdir().unwrap(),
            name: format!("foreign-{}-{number}", std::process::id()),
            hosts,
            token: None,
            nodes: (1..=size)
                .map(|id| Member {
                    id,
                    process: None,
                    connection: None,
                })
                .collect(),
        }
    }

    /// Makes the nodes require `token`.
    pub(crate) fn with_token(mut self, token: &str) -> Self {
        fs::write(self.folder.path().join("token"), token).unwrap();
        self.token = Some(token.to_owned());
        self
    }

    /// Starts node `id` and waits until it answers.
    pub(crate) fn spawn(&mut self, id: u8) {
        let config = self.folder.path().join(format!("{id}.yaml"));
        fs::write(&config, self.config(id)).unwrap();
        let log = fs::File::create(self.folder.path().join(format!("{id}.log"))).unwrap();
        let process = Command::new(PROGRAM)
            .arg("--config")
            .arg(config)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let address = self.address(id);
        let deadline = Instant::now() + TIMEOUT;
        let connection = loop {
            if let Ok(connection) = TcpStream::connect(address) {
                break connection;
            }
            assert!(Instant::now() < deadline, "{address} does not listen");
            std::thread::sleep(POLL_EVERY);
        };
        connection.set_read_timeout(Some(TIMEOUT)).unwrap();
        let node = &mut self.nodes[usize::from(id) - 1];
        node.process = Some(process);
        node.connection = Some(connection);
        node.check_health(self.token.as_deref());
    }

    /// The name of the cluster.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn address(&self, id: u8) -> SocketAddr {
        SocketAddr::new(self.hosts.into(), PORT + u16::from(id))
    }

    pub(crate) fn url(&self, id: u8) -> String {
        format!("http://{}", self.address(id))
    }

    pub(crate) fn client(&self, id: u8) -> KvClient {
        KvClient::new(self.url(id))
    }

    pub(crate) fn pid(&self, id: u8) -> u32 {
        let node = &self.nodes[usize::from(id) - 1];
        node.process.as_ref().expect("it runs").id()
    }

    /// Node `id` as an external node called `name`.
    pub(crate) fn external(&self, name: &str, id: u8) -> ExternalNode {
        external(name, &self.url(id))
    }

    /// All nodes as `THEIRS_1`, `THEIRS_2` and so on.
    pub(crate) fn all(&self) -> Vec<ExternalNode> {
        let ids = self.nodes.iter().map(|node| node.id);
        ids.map(|id| self.external(&format!("THEIRS_{id}"), id))
            .collect()
    }

    /// Writes a listing for the attach provider `static`; `expected` are further expected names.
    pub(crate) fn listing(&self, expected: &[&str]) -> String {
        let mut text = String::from("nodes:\n");
        for node in &self.nodes {
            let url = self.url(node.id);
            writeln!(text, "- {{ name: LISTED_{}, url: '{url}' }}", node.id).unwrap();
        }
        writeln!(text, "expected: [{}]", expected.join(", ")).unwrap();
        let file = self.folder.path().join("listing.yaml");
        fs::write(&file, text).unwrap();
        file.display().to_string()
    }

    /// Checks that every process still runs and answers on the connection from its start.
    pub(crate) fn assert_unaffected(&mut self) {
        for node in &mut self.nodes {
            let process = node.process.as_mut().expect("it was started");
            assert!(process.try_wait().unwrap().is_none(), "{} ended", node.id);
            node.check_health(self.token.as_deref());
        }
    }

    fn config(&self, id: u8) -> String {
        let mut text = format!(
            "node_id: {id}\nname: THEIRS_{id}\ncluster: {}\nlisten: {}\ndata_dir: {}\ninitial_voters:\n",
            self.name,
            self.address(id),
            self.folder.path().join(format!("data-{id}")).display()
        );
        if self.token.is_some() {
            text = format!("token_file: token\n{text}");
        }
        for node in &self.nodes {
            let (id, address) = (node.id, self.address(node.id));
            writeln!(
                text,
                "- {{ id: {id}, name: THEIRS_{id}, address: '{address}' }}"
            )
            .unwrap();
        }
        text
    }
}

/// An external node at `url`.
pub(crate) fn external(name: &str, url: &str) -> ExternalNode {
    let endpoint = Endpoint::new("http".parse().unwrap(), url).unwrap();
    ExternalNode {
        name: name.parse().unwrap(),
        endpoints: [endpoint].into(),
        credential: None,
        listed_in: format!("the test's list of {name}"),
    }
}

impl Member {
    /// Sends a request on the open connection and reads the answer.
    fn check_health(&mut self, token: Option<&str>) {
        let bearer = token.map(|token| format!("authorization: Bearer {token}\r\n"));
        let request = format!(
            "GET /health HTTP/1.1\r\nhost: foreign\r\n{}\r\n",
            bearer.unwrap_or_default()
        );
        let connection = self.connection.as_mut().expect("it was connected");
        connection
            .write_all(request.as_bytes())
            .expect("the connection is up");
        let mut reader = BufReader::new(&*connection);
        let mut line = String::new();
        reader.read_line(&mut line).expect("the connection is up");
        assert!(line.starts_with("HTTP/1.1 200"), "{line:?}");
        let mut length = 0;
        while line != "\r\n" {
            line.clear();
            reader.read_line(&mut line).unwrap();
            if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                length = value.trim().parse().unwrap();
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body).unwrap();
    }
}

impl Drop for ForeignCluster {
    fn drop(&mut self) {
        for process in self
            .nodes
            .iter_mut()
            .filter_map(|node| node.process.as_mut())
        {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Another address for the server at `target`, which may start later.
pub(crate) async fn second_address(target: SocketAddr) -> SocketAddr {
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut outside, _)) = listener.accept().await {
            tokio::spawn(async move {
                if let Ok(mut inside) = tokio::net::TcpStream::connect(target).await {
                    let _ = tokio::io::copy_bidirectional(&mut outside, &mut inside).await;
                }
            });
        }
    });
    address
}
