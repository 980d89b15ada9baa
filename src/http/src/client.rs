//! Constructors of HTTP clients.

use std::{path::Path, time::Duration};

use reqwest::{
    Client, ClientBuilder, StatusCode,
    redirect::{Action, Attempt, Policy},
};

use crate::{proxy, tls};

/// The deadline for a connection; a host that drops packets would take minutes.
const CONNECTED_WITHIN: Duration = Duration::from_secs(5);
/// The maximum number of redirects for one request.
const REDIRECTS_MAX: usize = 5;

tokio::task_local! {
    /// Set while a request is sent whose caller wants to see a redirect.
    static SEES_REDIRECTS: ();
}

/// A client without a deadline for responses.
pub fn client() -> Client {
    builder().build().expect("the TLS configuration is valid")
}

/// A client for the server at a Unix socket.
///
/// # Panics
/// `user_agent` is not a valid header value.
pub fn unix_client(socket: &Path, user_agent: &str) -> Client {
    let builder = Client::builder().tls_backend_preconfigured(tls::system_config());
    let builder = builder.unix_socket(socket).user_agent(user_agent);
    builder
        .build()
        .expect("the user agent is a valid header value")
}

/// A client builder, for further settings such as deadlines. It trusts the system's certificates.
pub fn builder() -> ClientBuilder {
    let builder = Client::builder()
        .tls_backend_preconfigured(tls::system_config())
        .connect_timeout(CONNECTED_WITHIN)
        .redirect(Policy::custom(redirect))
        // `reqwest` has no exception for the loopback, so the proxies are set below.
        .no_proxy();
    proxy::from_environment()
        .into_iter()
        .fold(builder, ClientBuilder::proxy)
}

/// Awaits `request`, for which the clients of this crate follow no redirect.
pub async fn without_redirects<T>(request: impl Future<Output = T>) -> T {
    SEES_REDIRECTS.scope((), request).await
}

/// Follows only redirects that keep the method, the body and the host. The caller sees the status of others.
fn redirect(attempt: Attempt<'_>) -> Action {
    let keeps_request = matches!(
        attempt.status(),
        StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT
    );
    let previous = attempt.previous();
    let keeps_origin = previous
        .last()
        .is_some_and(|from| from.origin() == attempt.url().origin());
    let is_wanted = SEES_REDIRECTS.try_with(|()| ()).is_err();
    if is_wanted && keeps_request && keeps_origin && previous.len() <= REDIRECTS_MAX {
        attempt.follow()
    } else {
        attempt.stop()
    }
}
