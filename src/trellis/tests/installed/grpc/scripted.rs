//! A server that sends exactly the bytes that a test chooses, and two ways to call it.

use std::{convert::Infallible, future::pending, net::SocketAddr, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::{
    HeaderMap, Request, Response,
    body::{Bytes, Frame, Incoming},
    header::HeaderValue,
    http::request::Parts,
};
use node_http::Connections;
use protox::prost::encoding::{bytes, uint64};
use tonic::{Code, Status, body::Body};
use trellis_requests::{
    Received, RequestError,
    grpc::{self, Method, Part, Target},
};

use super::{
    super::{assert_steps, messages::steps_of, with_file},
    server::{FOLDER, serve},
};

/// An encoded field with a text, with bytes or with a message.
pub(super) fn field(number: u32, content: impl AsRef<[u8]>) -> Vec<u8> {
    let mut encoded = Vec::new();
    bytes::encode(number, &content.as_ref().to_vec(), &mut encoded);
    encoded
}

/// An encoded field with a number.
pub(super) fn integer(number: u32, value: u64) -> Vec<u8> {
    let mut encoded = Vec::new();
    uint64::encode(number, &value, &mut encoded);
    encoded
}

/// An encoded field with a message that has these `fields`.
pub(super) fn nested(number: u32, fields: &[Vec<u8>]) -> Vec<u8> {
    field(number, fields.concat())
}

/// An encoded field with an `Any` of the type `name`.
pub(super) fn any(number: u32, name: &str, fields: &[Vec<u8>]) -> Vec<u8> {
    nested(
        number,
        &[field(1, format!("types/{name}")), nested(2, fields)],
    )
}

/// What the server sends for one call.
#[derive(Clone, Default)]
pub(super) struct Reply {
    head: HeaderMap,
    frames: Vec<Bytes>,
    /// `None` if the call stays open.
    trailers: Option<HeaderMap>,
}

impl Reply {
    pub(super) fn header(mut self, name: &'static str, value: &str) -> Self {
        self.head.append(name, value.parse().unwrap());
        self
    }

    pub(super) fn raw(mut self, bytes: &[u8]) -> Self {
        self.frames.push(bytes.to_vec().into());
        self
    }

    pub(super) fn message(self, fields: &[Vec<u8>]) -> Self {
        self.framed(0, &fields.concat())
    }

    pub(super) fn compressed(self, bytes: &[u8]) -> Self {
        self.framed(1, bytes)
    }

    fn framed(self, flag: u8, bytes: &[u8]) -> Self {
        let length = u32::try_from(bytes.len()).unwrap().to_be_bytes();
        self.raw(&[&[flag][..], &length, bytes].concat())
    }

    pub(super) fn end(mut self, status: &Status) -> Self {
        status
            .add_header(self.trailers.get_or_insert_default())
            .unwrap();
        self
    }

    pub(super) fn ok(self) -> Self {
        self.end(&Status::ok(""))
    }

    /// Ends with `ABORTED`, and with a `google.rpc.Status` that has these `fields`.
    pub(super) fn abort(self, fields: &[Vec<u8>]) -> Self {
        self.end(&Status::with_details(
            Code::Aborted,
            "no",
            fields.concat().into(),
        ))
    }

    pub(super) fn trailer(mut self, name: &'static str, value: &str) -> Self {
        let value = HeaderValue::from_str(value).unwrap();
        self.trailers.get_or_insert_default().insert(name, value);
        self
    }

    fn into_response(self) -> Response<Body> {
        let trailers = stream::once(async {
            match self.trailers {
                Some(trailers) => Frame::trailers(trailers),
                None => pending().await,
            }
        });
        let frames = stream::iter(self.frames).map(Frame::data).chain(trailers);
        let mut response =
            Response::new(Body::new(StreamBody::new(frames.map(Ok::<_, Infallible>))));
        *response.headers_mut() = self.head;
        response
    }
}

/// A running server.
pub(super) struct Node {
    address: SocketAddr,
    connections: Connections,
}

impl Node {
    /// A server that passes the head and the first message of each call to `script`.
    pub(super) fn new(script: impl Fn(&Parts, &[u8]) -> Reply + Send + Sync + 'static) -> Self {
        let script = Arc::new(script);
        let address = serve(move |request: Request<Incoming>| {
            let script = Arc::clone(&script);
            async move {
                let (head, mut body) = request.into_parts();
                let first = body.frame().await.unwrap().unwrap().into_data().unwrap();
                Ok(script(&head, &first[5..]).into_response())
            }
        });
        Self {
            address,
            connections: Connections::default(),
        }
    }

    /// A server without reflection, whose methods all send `reply`.
    pub(super) fn replying(reply: Reply) -> Self {
        Self::new(move |head, _| {
            if is_reflection(head) {
                return Reply::default().end(&Status::unimplemented(""));
            }
            reply.clone()
        })
    }

    /// Runs `steps` against this node as `WEB`, with the schema `store.proto`.
    #[track_caller]
    pub(super) fn check(&self, steps: &[&str], code: i32, parts: &[&str]) {
        self.check_with(
            &format!("protos = ['{FOLDER}/store.proto']"),
            steps,
            code,
            parts,
        );
    }

    /// Like `check`, with these `settings` in the application file.
    #[track_caller]
    pub(super) fn check_with(&self, settings: &str, steps: &[&str], code: i32, parts: &[&str]) {
        let file = format!("image = 'none'\nports.grpc = 80\nready = ['run true']\n{settings}");
        let text = format!(
            "Given external nodes:\n| node | url |\n| WEB | http://{} |\nAnd the nodes are ready{}",
            self.address,
            steps_of(steps)
        );
        assert_steps(&with_file(&file), &text, code, parts);
    }

    /// Calls `Get` with the client itself, which also shows what it could not decode.
    pub(super) async fn get(&self) -> Result<Received, RequestError> {
        let (method, request) = self.method("/store.Store/Get");
        method
            .call(self.target(&request), Vec::new(), Duration::from_mins(1))
            .await
    }

    /// Calls `List` in the same way.
    pub(super) async fn list(&self) -> Vec<Part> {
        let (method, request) = self.method("/store.Store/List");
        let input = stream::iter([Vec::new()]).boxed();
        let parts = method.open(self.target(&request), input).await.unwrap();
        parts.collect().await
    }

    fn method(&self, path: &str) -> (Arc<dyn Method>, reqwest::Request) {
        // The client installs itself in a program that links the facade.
        use trellis as _;

        let files = [format!("{FOLDER}/store.proto").into()];
        let schema = grpc::client().unwrap().compile(&files).unwrap();
        let url = format!("http://{}{path}", self.address).parse().unwrap();
        let request = reqwest::Request::new(reqwest::Method::POST, url);
        (schema.method(path).unwrap().unwrap(), request)
    }

    fn target<'a>(&'a self, request: &'a reqwest::Request) -> Target<'a> {
        Target {
            request,
            tls: None,
            connections: &self.connections,
        }
    }
}

pub(super) fn is_reflection(head: &Parts) -> bool {
    head.uri.path().starts_with("/grpc.reflection.")
}

/// The reply of a reflection service to `question`. Each of the `files` comes with a part of the
/// names that it defines.
pub(super) fn describe(files: &[(&str, Vec<u8>)], question: &[u8]) -> Reply {
    let question = String::from_utf8_lossy(question);
    match files.iter().find(|(name, _)| question.contains(name)) {
        Some((_, file)) => Reply::default()
            .message(&[nested(4, &[field(1, file)])])
            .ok(),
        None => Reply::default().end(&Status::not_found("")),
    }
}
