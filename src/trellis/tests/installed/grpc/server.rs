//! The server of `echo.proto`. It returns the header `user` as metadata.

use std::{
    convert::Infallible,
    future::{pending, ready},
    net::SocketAddr,
    thread,
};

use futures::TryStreamExt as _;
use http_body_util::{BodyExt as _, Full};
use hyper::{
    HeaderMap, Request, Response, body::Incoming, server::conn::http2, service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tonic::{Status, body::Body, codegen::Service as _};

pub(super) const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/installed/grpc");

pub(super) fn start(has_reflection: bool) -> SocketAddr {
    serve(move |request| respond(request, has_reflection))
}

/// Starts an HTTP/2 server that runs until the test program ends.
pub(super) fn serve<F>(
    respond: impl Fn(Request<Incoming>) -> F + Clone + Send + 'static,
) -> SocketAddr
where
    F: Future<Output = Result<Response<Body>, Infallible>> + Send + 'static,
{
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    listener.set_nonblocking(true).unwrap();
    let serve = async move {
        let listener = tokio::net::TcpListener::from_std(listener).unwrap();
        while let Ok((socket, _)) = listener.accept().await {
            let service = service_fn(respond.clone());
            let server = http2::Builder::new(TokioExecutor::new());
            tokio::spawn(server.serve_connection(TokioIo::new(socket), service));
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    thread::spawn(|| runtime.unwrap().block_on(serve));
    address
}

async fn respond(
    request: Request<Incoming>,
    has_reflection: bool,
) -> Result<Response<Body>, Infallible> {
    let path = request.uri().path().to_owned();
    if has_reflection && path.starts_with("/grpc.reflection.v1alpha.") {
        let files = protox::compile(["echo.proto"], [FOLDER]).unwrap();
        let builder = tonic_reflection::server::Builder::configure();
        let service = builder.register_file_descriptor_set(files).build_v1alpha();
        return service.unwrap().call(request).await;
    }
    let user = request.headers().get("user").cloned();
    let messages = request.into_body();
    let mut trailers = HeaderMap::new();
    let fails = path.ends_with("/Lose") || path.ends_with("/Drop");
    let status = if fails {
        Status::data_loss("gone")
    } else {
        Status::ok("")
    };
    status.add_header(&mut trailers).unwrap();
    let end = ready(Some(Ok(trailers)));
    let body = match path.trim_start_matches("/test.Echo/") {
        "Say" | "List" | "Chat" | "Lose" | "Drop" => Body::new(messages.with_trailers(end)),
        "Cut" => Body::new(messages),
        "Follow" => Body::new(messages.with_trailers(pending())),
        "Last" => {
            let all: Vec<_> = messages.into_data_stream().try_collect().await.unwrap();
            let last = all.into_iter().rfind(|it| !it.is_empty()).unwrap();
            let last = Full::new(last).map_err(|never| match never {});
            Body::new(last.with_trailers(end))
        }
        "Fail" | "Refuse" => return Ok(Status::not_found("no such order").into_http()),
        _ => return Ok(Status::unimplemented("").into_http()),
    };
    let mut response = Response::new(body);
    if let Some(user) = user {
        response.headers_mut().insert("user", user);
    }
    Ok(response)
}
