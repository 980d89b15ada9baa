//! Checks of a request: its headers, its token and its registration.

use axum::{
    Json,
    extract::{DefaultBodyLimit, FromRequest as _, Request},
    http::{HeaderMap, StatusCode, header},
};
use tokio::time::timeout;

use super::{limits::ServerLimits, refusal::Refusal, state::CfgsyncServerState};
use crate::NodeRegistration;

/// The registration of an authorized request.
pub(super) async fn receive(
    server: &CfgsyncServerState,
    mut request: Request,
) -> Result<NodeRegistration, Refusal> {
    check_headers(server, request.headers())?;
    // The body says whose token it must be.
    let tokens = server.node_tokens.as_ref();
    let tokens = tokens.map(|it| (it, bearer(request.headers()).map(<[u8]>::to_vec)));
    // As a layer, the limit would cost each request another boxed service.
    DefaultBodyLimit::max(server.limits.body_bytes_max).apply(&mut request);
    let within = server.limits.read_within;
    let Ok(body) = timeout(within, Json::from_request(request, &())).await else {
        let message = format!("the body did not arrive within {within:?}");
        return Err(Refusal(
            StatusCode::REQUEST_TIMEOUT,
            "request_timeout",
            message,
        ));
    };
    let node = check_identifier(body?.0, &server.limits)?;
    if let Some((token_of, given)) = tokens {
        let both = token_of(&node.identifier).zip(given);
        if !both.is_some_and(|(token, given)| token.matches(&given)) {
            return Err(unauthorised("the token of that node"));
        }
    }
    Ok(node)
}

/// Checks a request about all nodes.
pub(super) fn authorize(server: &CfgsyncServerState, headers: &HeaderMap) -> Result<(), Refusal> {
    check_headers(server, headers)?;
    match server.node_tokens {
        Some(_) => Err(unauthorised("a token for all nodes, and has none")),
        None => Ok(()),
    }
}

/// Checks the size of the headers, and the token of the server.
fn check_headers(server: &CfgsyncServerState, headers: &HeaderMap) -> Result<(), Refusal> {
    let ServerLimits {
        headers_max,
        headers_bytes_max,
        ..
    } = server.limits;
    let sizes = headers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len());
    if headers.len() > headers_max || sizes.sum::<usize>() > headers_bytes_max {
        let message = format!(
            "a request may have {headers_max} headers with {headers_bytes_max} bytes in total"
        );
        return Err(Refusal::too_large("headers_too_large", message));
    }
    match &server.token {
        Some(token) if !bearer(headers).is_some_and(|given| token.matches(given)) => {
            Err(unauthorised("its token"))
        }
        _ => Ok(()),
    }
}

fn unauthorised(token: &str) -> Refusal {
    let message = format!("the server needs `Authorization: Bearer <token>` with {token}");
    Refusal(StatusCode::UNAUTHORIZED, "unauthorised", message)
}

fn bearer(headers: &HeaderMap) -> Option<&[u8]> {
    let value = headers.get(header::AUTHORIZATION)?.as_bytes();
    let (scheme, token) = value.split_at_checked("Bearer ".len())?;
    scheme.eq_ignore_ascii_case(b"Bearer ").then_some(token)
}

fn check_identifier(
    node: NodeRegistration,
    limits: &ServerLimits,
) -> Result<NodeRegistration, Refusal> {
    let identifier = &node.identifier;
    if identifier.len() > limits.identifier_bytes_max {
        let message = format!(
            "an identifier may have {} bytes",
            limits.identifier_bytes_max
        );
        return Err(Refusal::too_large("identifier_too_large", message));
    }
    if identifier.is_empty() || identifier.contains(char::is_control) {
        let message = "an identifier must not be empty or have control characters".to_owned();
        return Err(Refusal(
            StatusCode::UNPROCESSABLE_ENTITY,
            "invalid_identifier",
            message,
        ));
    }
    Ok(node)
}
