//! Kept connections for senders of many requests.
//!
//! The client passes each request through layers, a shared pool, and a task for its connection.
//! Here the future of the request drives the connection itself, which takes half the CPU time.
//! Only plain HTTP to the local network goes this way; TLS, proxies and host names need the client.

mod socket;
#[cfg(test)]
mod tests;

use std::{
    any::Any,
    collections::{BTreeMap, VecDeque},
    future::poll_fn,
    io::{self, ErrorKind},
    net::SocketAddr,
    pin::{Pin, pin},
    sync::OnceLock,
    task::{Context, Waker},
    time::{Duration, Instant},
};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    client::conn::http1::{self, SendRequest},
    header::{ACCEPT, HOST, HeaderMap, HeaderValue, USER_AGENT},
};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use reqwest::{Request, Url};
use thiserror::Error;
use tokio::{
    net::{TcpStream, ToSocketAddrs},
    task::yield_now,
    time::timeout,
};
use url::{Host, Position};

use self::socket::Socket;
use crate::{
    BodyError, HttpError, OpenResponse,
    body::Source,
    client::{CONNECTED_WITHIN, accept_gzip},
    departure::{Departure, content_of},
};

/// How long an unused connection is kept, as in the client. A firewall may have forgotten an older one.
const IDLE_MAX: Duration = Duration::from_secs(90);
/// No node closes a connection that has been idle for less.
const FRESH_FOR: Duration = Duration::from_millis(5);
/// The number of kept connections of other protocols. Each may have a key of its own.
const OTHERS_MAX: usize = 256;

/// Open connections without a request, by address, the last used one last.
#[derive(Default)]
pub struct Connections {
    idle: Mutex<BTreeMap<SocketAddr, VecDeque<Box<Connection>>>>,
    /// Replaces [`IDLE_MAX`] once a node has closed an idle connection just as a request arrived.
    idle_max: OnceLock<Duration>,
    /// Those of other protocols, with their keys.
    others: Mutex<VecDeque<(String, Box<dyn Any + Send>)>>,
    pub(crate) departure: Option<Departure>,
}

/// A request without a complete response.
#[derive(Debug, Error)]
pub enum SendError {
    /// No response has begun.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// Its body cannot be read.
    #[error(transparent)]
    Body(#[from] BodyError),
}

pub(crate) struct Connection {
    address: SocketAddr,
    sender: SendRequest<Full<Bytes>>,
    /// Reads and writes the socket; `None` when that is closed.
    driver: Option<http1::Connection<TokioIo<Socket>, Full<Bytes>>>,
    /// Whether the node had closed the socket before the last bytes arrived. A reset alone may be how it sheds load.
    was_closed_first: bool,
    used: Instant,
}

#[derive(Debug, Error)]
#[error("cannot connect")]
struct ConnectError(#[source] io::Error);

impl Connections {
    /// The address of `url`, if its requests need neither TLS, a proxy nor a name server.
    pub fn address_of(url: &Url) -> Option<SocketAddr> {
        let ip = match url.host()? {
            Host::Ipv4(ip) if ip.is_loopback() || ip.is_private() => ip.into(),
            Host::Ipv6(ip) if ip.is_loopback() => ip.into(),
            _ => return None,
        };
        (url.scheme() == "http").then(|| SocketAddr::new(ip, url.port().unwrap_or(80)))
    }

    /// Sends `request` to `address`, and returns when the head of the response has arrived.
    /// The body may have up to `bytes_max` bytes. No redirect is followed.
    ///
    /// # Cancel safety
    /// Dropping the future closes the connection, so that no later request gets its response.
    pub async fn send(
        &self,
        address: SocketAddr,
        request: &Request,
        bytes_max: usize,
    ) -> Result<OpenResponse, SendError> {
        loop {
            let kept = self.take(address).await;
            let idle_for = kept.as_ref().map(|it| it.used.elapsed());
            let is_kept = kept.is_some();
            let mut connection = match kept {
                Some(connection) => connection,
                None => Connection::open(address).await?,
            };
            let wire = wire_form(request, self.departing(content_of(request).to_vec()))?;
            let sent = connection.sender.try_send_request(wire);
            let response = match connection.drive(sent).await {
                Ok(response) => response,
                // The node closed it before a byte was written, so nothing is sent twice.
                Err(error) if is_kept && error.message().is_some() => continue,
                Err(error) => {
                    let error = error.into_error();
                    let is_race = idle_for.is_some_and(|idle_for| {
                        // The node may have acted on any other request (RFC 9110, 9.2.2).
                        connection.was_closed_first
                            || self.may_have_timed_out(idle_for) && request.method().is_safe()
                    });
                    return Err(HttpError::of_exchange(error, is_race).into());
                }
            };
            let response = response.map(|body| Source::Direct(connection, body));
            return Ok(OpenResponse::on(response, bytes_max)?);
        }
    }

    /// Keeps the connection of a response that has been read to its end, and returns the headers.
    pub fn recycle(&self, response: OpenResponse) -> HeaderMap {
        if let Source::Direct(connection, _) = response.source {
            self.keep(connection);
        }
        response.headers
    }

    /// The connection of another protocol that was last kept under `key`.
    pub fn take_other<T: Any>(&self, key: &str) -> Option<Box<T>> {
        let mut others = self.others.lock();
        let index = others.iter().rposition(|(other, _)| other == key)?;
        others.remove(index)?.1.downcast().ok()
    }

    /// Keeps such a `connection` after a complete exchange.
    pub fn keep_other(&self, key: String, connection: Box<dyn Any + Send>) {
        let mut others = self.others.lock();
        if others.len() == OTHERS_MAX {
            others.pop_front();
        }
        others.push_back((key, connection));
    }

    /// Whether the keep-alive timeout of the node can explain that it dropped a request on a connection that was idle for so long.
    ///
    /// That looks like a node that sheds load, so it is assumed once only. From then on, no connection is left idle for that long.
    fn may_have_timed_out(&self, idle_for: Duration) -> bool {
        idle_for > FRESH_FOR && idle_for > *self.idle_max.get_or_init(|| idle_for / 2)
    }

    async fn take(&self, address: SocketAddr) -> Option<Box<Connection>> {
        let idle_max = self.idle_max.get().copied().unwrap_or(IDLE_MAX);
        loop {
            let mut connection = self.idle.lock().get_mut(&address)?.pop_back()?;
            if connection.used.elapsed() > FRESH_FOR {
                // The runtime reads the state of its sockets meanwhile, which is old after a stall.
                yield_now().await;
            }
            // This notices that the node has closed it.
            connection.poll(&mut Context::from_waker(Waker::noop()));
            if connection.sender.is_ready() && connection.used.elapsed() < idle_max {
                return Some(connection);
            }
        }
    }

    fn keep(&self, mut connection: Box<Connection>) {
        let address = connection.address;
        let (now, mut idle) = (Instant::now(), self.idle.lock());
        if !idle.contains_key(&address) {
            // A node may get a new address at each start.
            idle.retain(|_, kept| kept.back().is_some_and(|it| now - it.used < IDLE_MAX));
        }
        let kept = idle.entry(address).or_default();
        kept.pop_front_if(|oldest| now - oldest.used >= IDLE_MAX);
        connection.used = now;
        kept.push_back(connection);
    }
}

impl Connection {
    async fn open(address: SocketAddr) -> Result<Box<Self>, HttpError> {
        let stream = connect(address).await?;
        let parts = http1::handshake(TokioIo::new(Socket(stream))).await;
        let (sender, driver) = parts.map_err(HttpError::of_connection)?;
        Ok(Box::new(Self {
            address,
            sender,
            driver: Some(driver),
            was_closed_first: false,
            used: Instant::now(),
        }))
    }

    /// Reads and writes the socket until `work` ends.
    pub(crate) async fn drive<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        let driven = poll_fn(|context| {
            self.poll(context);
            work.as_mut().poll(context)
        });
        driven.await
    }

    /// An error of the driver reaches the request or its body.
    fn poll(&mut self, context: &mut Context<'_>) {
        let ended = (self.driver).take_if(|driver| Pin::new(driver).poll(context).is_ready());
        if let Some(driver) = ended {
            let error = driver.into_parts().io.inner().0.take_error();
            // Linux reports a reset that follows a close as a broken pipe.
            self.was_closed_first =
                matches!(error, Ok(Some(it)) if it.kind() == ErrorKind::BrokenPipe);
        }
    }
}

/// A socket for requests to `address`.
pub async fn connect(address: impl ToSocketAddrs) -> Result<TcpStream, HttpError> {
    let connected = async {
        let stream = timeout(CONNECTED_WITHIN, TcpStream::connect(address)).await??;
        stream.set_nodelay(true).map(|()| stream)
    };
    let stream = connected.await;
    stream.map_err(|error| HttpError::of_connection(ConnectError(error)))
}

/// `request` with the headers that the client would add.
fn wire_form(request: &Request, body: Bytes) -> Result<hyper::Request<Full<Bytes>>, HttpError> {
    let url = request.url();
    let mut wire = hyper::Request::new(Full::new(body));
    *wire.method_mut() = request.method().clone();
    let target = url[Position::BeforePath..Position::AfterQuery].parse();
    *wire.uri_mut() = target.map_err(HttpError::of_connection)?;
    let host = HeaderValue::from_str(&url[Position::BeforeHost..Position::AfterPort]);
    let host = host.map_err(HttpError::of_connection)?;
    let headers = wire.headers_mut();
    headers.clone_from(request.headers());
    headers.entry(HOST).or_insert(host);
    let any = const { HeaderValue::from_static("*/*") };
    headers.entry(ACCEPT).or_insert(any);
    let agent = const { HeaderValue::from_static(crate::client::AGENT) };
    headers.entry(USER_AGENT).or_insert(agent);
    accept_gzip(headers);
    Ok(wire)
}
