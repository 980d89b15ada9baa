//! Server and client over real connections.

use std::{error::Error, time::Duration};

use cfgsync_core::{
    ArtifactFile, CfgsyncClient, ClientError, Deployment, NodeArtifactsBundle, NodeRegistration,
    Nodes,
};
use cfgsync_runtime::serve_cfgsync;
use reqwest::Response;
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::JoinHandle};

/// Far more than any request here needs.
const SOON: Duration = Duration::from_secs(20);
const BRIEFLY: Duration = Duration::from_millis(500);

/// Each node gets the addresses of all nodes and its own port, which is its metadata.
struct Peers {
    expected: usize,
}

impl Deployment for Peers {
    type Node = NodeRegistration;
    type Error = Box<dyn Error + Send + Sync>;

    fn expected(&self) -> usize {
        self.expected
    }

    fn files(
        &self,
        node: &NodeRegistration,
        nodes: &Nodes<NodeRegistration>,
    ) -> Result<Vec<ArtifactFile>, Self::Error> {
        let port: Option<u16> = node.parse_metadata()?;
        let peers: Vec<String> = nodes.values().map(|node| node.ip.to_string()).collect();
        let text = format!("{}:{}", peers.join(","), port.unwrap_or(80));
        Ok(vec![ArtifactFile::new("peers", text)])
    }
}

/// A server that ends with its test.
struct Server {
    url: String,
    task: JoinHandle<std::io::Result<()>>,
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve<D>(deployment: D, token: Option<&'static str>) -> Server
where
    D: Deployment<Node = NodeRegistration>,
    D::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    Server {
        url: format!("http://{}", listener.local_addr().unwrap()),
        task: tokio::spawn(serve_cfgsync(listener, deployment, token)),
    }
}

impl Server {
    fn client(&self) -> CfgsyncClient {
        CfgsyncClient::new(&self.url)
    }

    async fn post(&self, path: &str, body: String, wait: &str) -> Response {
        let request = node_http::client().post(format!("{}{path}", self.url));
        let request = request
            .header("content-type", "application/json")
            .header("prefer", wait);
        request.body(body).send().await.unwrap()
    }
}

fn node(name: &str, ip: &str) -> NodeRegistration {
    NodeRegistration::new(name, ip.parse().unwrap())
}

fn body(name: &str, ip: &str) -> String {
    json!({"identifier": name, "ip": ip}).to_string()
}

async fn message(response: Response, status: u16) -> String {
    assert_eq!(response.status(), status);
    let body: Value = response.json().await.unwrap();
    body["message"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_node_gets_its_files_when_all_expected_nodes_have_registered() {
    let server = serve(Peers { expected: 2 }, None).await;
    let early = server.post("/node", body("a", "10.0.0.1"), "").await;
    assert_eq!(message(early, 425).await, "not ready: 1 of 2 registered");

    let waiting = server.post("/node", body("a", "fd00::1"), "wait=60");
    let last = async {
        let response = server.post("/register", body("b", "10.0.0.2"), "").await;
        assert_eq!(response.status(), 202);
    };
    let (response, ()) = tokio::join!(waiting, last);
    assert_eq!(response.status(), 200);
    let files: Value = response.json().await.unwrap();
    assert_eq!(
        files,
        json!({"schema_version": 1, "files": [{"path": "peers", "content": "fd00::1,10.0.0.2:80"}]})
    );

    let response = node_http::client().get(format!("{}/registrations", server.url));
    let overview: Value = response.send().await.unwrap().json().await.unwrap();
    assert_eq!(overview["registered"][0]["ip"], "fd00::1");
    assert_eq!(overview["missing"], Value::Null);
}

#[tokio::test]
async fn invalid_requests_are_refused_with_a_reason() {
    let bundle = NodeArtifactsBundle::from_yaml("nodes: [{identifier: a}]").unwrap();
    let server = serve(bundle, None).await;
    for (body, status, reason) in [
        ("{".to_owned(), 400, "EOF"),
        (
            r#"{"identifier": "a"}"#.to_owned(),
            422,
            "missing field `ip`",
        ),
        (body("a", "localhost"), 422, "invalid IP address"),
        (body("a\u{1b}[2J", "::1"), 422, "control characters"),
        (body(&"a".repeat(70_000), "::1"), 413, "limit"),
        (body("b", "::1"), 404, "known nodes: a"),
    ] {
        for path in ["/register", "/node"] {
            let response = server.post(path, body.clone(), "").await;
            let message = message(response, status).await;
            assert!(message.contains(reason), "{message}");
        }
    }
}

#[tokio::test]
async fn only_clients_with_the_token_are_served() {
    let server = serve(Peers { expected: 1 }, Some("s3cret")).await;
    let a = node("a", "::1");
    for client in [
        server.client(),
        server.client().with_bearer_token("s3cre"),
        server.client().with_bearer_token("s3cretly"),
    ] {
        let refused = client.wait_for_node_config(&a, SOON).await.unwrap_err();
        assert!(refused.to_string().contains("401"), "{refused}");
    }
    let client = server.client().with_bearer_token("s3cret");
    assert!(!format!("{client:?}").contains("s3cret"));
    client.wait_for_node_config(&a, SOON).await.unwrap();
    let health = node_http::client().get(format!("{}/healthz", server.url));
    assert_eq!(health.send().await.unwrap().status(), 200);
}

#[tokio::test]
async fn a_client_waits_for_the_server_and_for_other_nodes() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    drop(listener);
    let client = CfgsyncClient::new(format!("http://{address}"));
    let (a, b) = (node("a", "10.0.0.1"), node("b", "10.0.0.2"));
    let error = client.wait_for_node_config(&a, BRIEFLY).await.unwrap_err();
    let text = error.to_string();
    assert!(
        text.contains("cfgsync server not up") && text.contains("Connection refused"),
        "{text}"
    );

    let first = client.wait_for_node_config(&a, SOON);
    let second = async {
        let listener = TcpListener::bind(address).await.unwrap();
        tokio::spawn(serve_cfgsync(listener, Peers { expected: 2 }, None));
        let error = client
            .wait_for_node_config(&b, BRIEFLY / 5)
            .await
            .unwrap_err();
        assert!(error.to_string().contains("1 of 2 registered"), "{error}");
        client.wait_for_node_config(&b, SOON).await
    };
    let (first, second) = tokio::join!(first, second);
    let files = [ArtifactFile::new("peers", "10.0.0.1,10.0.0.2:80")];
    assert_eq!(first.unwrap().files.iter().as_slice(), files);
    assert_eq!(second.unwrap().files.iter().as_slice(), files);
}

#[tokio::test]
async fn an_error_of_the_application_is_the_last_state_of_its_node() {
    let server = serve(Peers { expected: 0 }, None).await;
    let node = node("a", "::1").with_metadata(&"eighty").unwrap();
    let fetched = server.client().wait_for_node_config(&node, BRIEFLY).await;
    let Err(ClientError::TimedOut { last, .. }) = fetched else {
        panic!("{fetched:?}");
    };
    let reason = "the metadata of \"a\" do not have the expected type: invalid type";
    assert!(last.to_string().contains(reason), "{last}");
}

#[tokio::test]
async fn a_server_of_another_kind_ends_the_wait() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async { axum::serve(listener, axum::Router::new()).await });
    let client = CfgsyncClient::new(url);
    let refused = client.wait_for_node_config(&node("a", "::1"), SOON).await;
    let refused = refused.unwrap_err().to_string();
    assert!(
        refused.ends_with("answered 404 Not Found: not a cfgsync response"),
        "{refused}"
    );
}
