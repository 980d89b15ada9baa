//! The moment at which a request in the background counts as sent.

use super::*;
use crate::{Call, Ending, Streams};

/// A request that is held up must not count as sent during this time.
const HELD_FOR: Duration = Duration::from_secs(1);

async fn begin(client: &NodeClient, request: Request) -> Result<(Call, Ending), RequestError> {
    Call::begin(client, request, &Streams::default()).await
}

/// With a name in its address, a request takes the path of TLS and proxies.
fn client_of(address: SocketAddr, is_by_client: bool) -> NodeClient {
    let host = if is_by_client {
        "localhost"
    } else {
        "127.0.0.1"
    };
    let url = format!("http://{host}:{}", address.port());
    node_with_urls(FILE, &[("http", url)])
}

/// Such a client, and its server.
async fn listening(is_by_client: bool) -> (NodeClient, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client_of(listener.local_addr().unwrap(), is_by_client);
    (client, listener)
}

#[tokio::test]
async fn a_request_is_sent_when_its_last_byte_is_written() {
    for is_by_client in [false, true] {
        let (client, listener) = listening(is_by_client).await;
        // More than the buffers of a socket hold.
        let request = Request::parse("POST /").unwrap();
        let request = request.with_file("large", vec![b'x'; 48 << 20]).unwrap();
        let mut begun = tokio::spawn(async move { begin(&client, request).await });
        let (mut stream, _) = listener.accept().await.unwrap();
        assert!(timeout(HELD_FOR, &mut begun).await.is_err());

        tokio::spawn(async move { tokio::io::copy(&mut stream, &mut tokio::io::sink()).await });
        assert!(timeout(WITHIN, begun).await.unwrap().unwrap().is_ok());
    }
}

#[tokio::test]
async fn a_request_without_a_body_is_sent_unchanged_and_a_refused_one_is_not() {
    for is_by_client in [false, true] {
        let (client, listener) = listening(is_by_client).await;
        let request = Request::parse("GET /").unwrap();
        let begun = begin(&client, request.clone());
        let _response = timeout(WITHIN, begun).await.unwrap().unwrap();

        // This blocks the only thread, so nothing more can be written.
        let mut stream = listener.accept().await.unwrap().0.into_std().unwrap();
        stream.set_nonblocking(false).unwrap();
        stream.set_read_timeout(Some(WITHIN)).unwrap();
        let mut head = [0; 1024];
        let length = std::io::Read::read(&mut stream, &mut head).unwrap();
        let head = String::from_utf8_lossy(&head[..length]);
        assert!(head.ends_with("\r\n\r\n"), "{head}");
        assert!(
            !head.contains("content-") && !head.contains("transfer-"),
            "{head}"
        );

        // A bound socket that does not listen refuses connections, and keeps its port from other tests.
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let client = client_of(closed.local_addr().unwrap(), is_by_client);
        assert!(begin(&client, request).await.is_err());
    }
}

#[tokio::test]
async fn a_request_is_not_sent_during_the_tls_handshake() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let client = node_with_urls(FILE, &[("http", url)]);
    let mut begun =
        tokio::spawn(async move { begin(&client, Request::parse("GET /").unwrap()).await });
    let (stream, _) = listener.accept().await.unwrap();
    if let Ok(early) = timeout(HELD_FOR, &mut begun).await {
        // On a stalled machine, the handshake may have timed out.
        return assert!(early.unwrap().is_err());
    }
    drop(stream);
    assert!(begun.await.unwrap().is_err());
}
