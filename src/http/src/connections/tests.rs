//! Kept connections to real servers.

use std::{io::Write as _, sync::Arc};

use axum::{
    Router,
    extract::ConnectInfo,
    http::{HeaderMap, Method, Uri, header::CONTENT_ENCODING},
    routing::any,
};
use flate2::{Compression, write::GzEncoder};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpListener,
    sync::Notify,
};

use super::*;
use crate::client;

async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let service = router.into_make_service_with_connect_info::<SocketAddr>();
    tokio::spawn(async move { axum::serve(listener, service).await });
    format!("http://{address}")
}

async fn send(kept: &Connections, request: &Request, bytes_max: usize) -> Result<String, String> {
    let address = Connections::address_of(request.url()).unwrap();
    let read = async {
        let mut response = kept.send(address, request, bytes_max).await?;
        let body = response.read_to_end().await?;
        kept.recycle(response);
        Ok::<_, SendError>(String::from_utf8(body).unwrap())
    };
    read.await.map_err(|error| readable::in_one_line(&error))
}

async fn get(kept: &Connections, url: &str) -> Result<String, String> {
    send(kept, &Request::new(Method::GET, url.parse().unwrap()), 100).await
}

#[test]
fn only_plain_requests_to_the_local_network_are_served() {
    for (url, address) in [
        ("http://127.0.0.1:81/a", Some("127.0.0.1:81")),
        ("http://10.1.2.3/", Some("10.1.2.3:80")),
        ("http://[::1]:81/", Some("[::1]:81")),
        ("https://127.0.0.1/", None),
        ("http://192.0.2.1/", None),
        ("http://node/", None),
    ] {
        let found = Connections::address_of(&url.parse().unwrap());
        assert_eq!(found, address.map(|it| it.parse().unwrap()), "{url}");
    }
}

#[tokio::test]
async fn a_node_sees_the_same_request_as_from_the_client() {
    let echo = async |method: Method, uri: Uri, headers: HeaderMap, body: String| {
        let mut headers: Vec<_> = headers.iter().map(|it| format!("{it:?}")).collect();
        headers.sort();
        format!("{method} {uri} {headers:?} {body}")
    };
    let node = serve(Router::new().fallback(echo)).await;
    let (client, kept) = (client(), Connections::default());
    for request in [
        client.get(format!("{node}/a%20b?c=d#e")),
        client.get(node.replace("//", "//user:password@")),
        client.get(&node).header(HOST, "a").header(ACCEPT, "a/b"),
        crate::with_bearer(client.put(&node), "tökén").body("value"),
        client.post(&node).header("content-length", 0).body(""),
        client.delete(&node),
    ] {
        let mut request = request.build().unwrap();
        let seen = send(&kept, &request, 1_000).await.unwrap();
        crate::accept_gzip(request.headers_mut());
        let expected = client.execute(request).await.unwrap().text().await;
        assert_eq!(seen, expected.unwrap());
    }
}

#[tokio::test]
async fn a_connection_is_used_again_unless_its_request_was_dropped() {
    let arrived = Arc::new(Notify::new());
    let notifier = Arc::clone(&arrived);
    let hangs = any(move || {
        notifier.notify_one();
        std::future::pending::<()>()
    });
    let port = async |ConnectInfo(peer): ConnectInfo<SocketAddr>| peer.to_string();
    let node = serve(Router::new().route("/hangs", hangs).fallback(port)).await;
    let (kept, hangs) = (Connections::default(), format!("{node}/hangs"));
    let first = get(&kept, &node).await.unwrap();
    assert_eq!(get(&kept, &node).await.unwrap(), first);
    tokio::select! {
        answer = get(&kept, &hangs) => panic!("{answer:?}"),
        () = arrived.notified() => {}
    }
    assert_ne!(get(&kept, &node).await.unwrap(), first);
}

#[tokio::test]
async fn a_closed_connection_is_replaced_and_a_broken_answer_is_an_error() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let node = format!("http://{}", listener.local_addr().unwrap());
    let kept = Connections::default();
    for (answer, expected) in [
        ("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok", "ok"),
        ("HTTP/1.0 200 OK\r\n\r\nto the end", "to the end"),
        (
            "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nok",
            "the response is incomplete",
        ),
        ("", "connection closed"),
    ] {
        let served = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            stream.write_all(answer.as_bytes()).await.unwrap();
        };
        let (seen, ()) = tokio::join!(get(&kept, &node), served);
        let (Ok(seen) | Err(seen)) = seen;
        assert!(seen.starts_with(expected), "{seen}");
        // The runtime reads the state of its sockets meanwhile.
        yield_now().await;
    }
    drop(listener);
    let error = get(&kept, &format!("{node}/MY-KEY")).await.unwrap_err();
    assert!(
        error.starts_with("cannot connect: Connection refused"),
        "{error}"
    );
}

#[tokio::test]
async fn only_the_first_dropped_request_is_taken_for_a_keep_alive_timeout() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let node = format!("http://{address}");
    for (method, closed, may_be_repeated) in [
        ("GET", "before the request", true),
        ("GET", "with the request", true),
        ("GET", "after reading", true),
        ("POST", "before the request", true),
        ("POST", "after reading", false),
    ] {
        let request = client().request(method.parse().unwrap(), &node);
        let request = request.build().unwrap();
        let (kept, began) = (Connections::default(), Instant::now());
        let served = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            stream.write_all(b"HTTP/1.1 204 \r\n\r\n").await.unwrap();
            stream
        };
        let (first, mut stream) = tokio::join!(get(&kept, &node), served);
        first.unwrap();
        tokio::time::sleep(FRESH_FOR * 2).await;
        let mut sent = pin!(kept.send(address, &request, 100));
        let mut poll = || _ = sent.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        // The first poll takes the connection, and the second one writes.
        poll();
        if closed != "before the request" {
            poll();
            let arrived = timeout(CONNECTED_WITHIN, stream.peek(&mut [0])).await;
            assert!(arrived.unwrap().unwrap() > 0);
        }
        if closed == "after reading" {
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
        }
        drop(stream);
        let Err(SendError::Http(error)) = sent.await else {
            panic!("{closed}")
        };
        assert_eq!(error.is_idle_reset(), may_be_repeated, "{method} {closed}");
        if closed == "before the request" {
            continue;
        }
        let idle_for = began.elapsed();
        let served = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            stream.write_all(b"HTTP/1.1 204 \r\n\r\n").await.unwrap();
            stream
        };
        let (second, _open) = tokio::join!(get(&kept, &node), served);
        second.unwrap();
        tokio::time::sleep(idle_for).await;
        // It comes on a new connection, so dropping it is the node's failure.
        let dropped = async { drop(listener.accept().await.unwrap()) };
        let both = async { tokio::join!(kept.send(address, &request, 100), dropped) };
        let (third, ()) = timeout(CONNECTED_WITHIN, both).await.unwrap();
        std::assert_matches!(third.err(), Some(SendError::Http(it)) if !it.is_idle_reset());
    }
}

#[tokio::test]
async fn a_body_is_decompressed_and_limited() {
    let encoded = |encoding, length| {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
        gzip.write_all(&vec![b'a'; length]).unwrap();
        any(([(CONTENT_ENCODING, encoding)], gzip.finish().unwrap()))
    };
    let router = Router::new()
        .route("/gzip", encoded("gzip", 100))
        .route("/alias", encoded("X-GZIP", 100))
        .route("/bomb", encoded("gzip", 101))
        .route("/br", encoded("br", 1))
        .route("/long", any("a".repeat(101)));
    let (node, kept) = (serve(router).await, Connections::default());
    for path in ["gzip", "alias"] {
        let body = get(&kept, &format!("{node}/{path}")).await;
        assert_eq!(body.unwrap(), "a".repeat(100));
    }
    for (path, part) in [("bomb", "larger"), ("long", "larger"), ("br", "with br")] {
        let error = get(&kept, &format!("{node}/{path}")).await.unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}

#[tokio::test]
async fn an_upload_ends_with_an_early_refusal_or_without_any_response() {
    for response in ["HTTP/1.1 413 No\r\ncontent-length: 3\r\n\r\nbig", ""] {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        // A thread, so that it closes the connection in the middle of the writes.
        std::thread::spawn(move || {
            for mut stream in listener.incoming().take(50).flatten() {
                std::io::Read::read_exact(&mut stream, &mut [0; 100]).unwrap();
                stream.write_all(response.as_bytes()).unwrap();
            }
        });
        let kept = Connections::default();
        let request = client().post(url).body(vec![0; 8 << 20]).build().unwrap();
        for _ in 0..50 {
            let ended = timeout(Duration::from_secs(30), send(&kept, &request, 100));
            let body = ended.await.unwrap().unwrap_or_default();
            assert_eq!(body, response.rsplit('\n').next().unwrap());
        }
    }
}
