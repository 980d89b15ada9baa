//! The paths below `/_stub`, by which steps set the rules of a stub and read its record.

use http_body_util::{BodyExt as _, Limited};
use hyper::{Request, StatusCode, body::Incoming, header::HeaderValue};
use serde::Serialize;
use trellis_apps::{STEP_HEADER, StubClient, StubRule};
use trellis_bootstrap::DynError;

use super::{Response, Stub, record::Record, rules::Rule, search};

pub(super) fn is_for(request: &Request<Incoming>) -> bool {
    let rest = request.uri().path().strip_prefix("/_stub");
    rest.is_some_and(|it| it.is_empty() || it.starts_with('/'))
}

pub(super) async fn respond(stub: &Stub, request: Request<Incoming>) -> Response {
    let response = try_respond(stub, request).await;
    response.unwrap_or_else(|error| refusal(&error.to_string()))
}

pub(super) fn refusal(reason: &str) -> Response {
    with_status(StatusCode::BAD_REQUEST, reason.into())
}

async fn try_respond(stub: &Stub, request: Request<Incoming>) -> Result<Response, DynError> {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, StubClient::REQUESTS_BYTES_MAX);
    let body = body.collect().await?.to_bytes();
    match (head.method.as_str(), head.uri.path()) {
        ("GET", "/_stub") => return Ok(with_status(StatusCode::OK, "stub".into())),
        ("POST", "/_stub/count") => {
            return json(&search::count(stub, serde_json::from_slice(&body)?).await?);
        }
        ("POST", "/_stub/unmet") => {
            let absences = serde_json::from_slice(&body)?;
            return json(&stub.record.borrow().rules().unmet(absences)?);
        }
        ("POST", "/_stub/requests") => {
            let requests = search::list(stub, serde_json::from_slice(&body)?).await?;
            return Ok(with_status(StatusCode::OK, requests));
        }
        ("PUT", "/_stub/responses") => {
            let written: StubRule = serde_json::from_slice(&body)?;
            let step = head.headers.get(STEP_HEADER).map(HeaderValue::as_bytes);
            let rule = Rule::new(written, step.map(serde_json::from_slice).transpose()?)?;
            stub.change(|it| it.add_rule(&rule));
        }
        ("DELETE", "/_stub") => stub.change(Record::clear),
        ("DELETE", "/_stub/requests") => stub.change(Record::forget_requests),
        ("PUT", "/_stub/scenario") => stub.change(Record::lend),
        ("DELETE", "/_stub/scenario") => stub.change(Record::take_back),
        (method, path) => {
            let advice = "to set a response, send PUT /_stub/responses";
            return Err(format!("a stub has no {method} {path}; {advice}").into());
        }
    }
    Ok(with_status(StatusCode::NO_CONTENT, Vec::new()))
}

fn json(reply: &impl Serialize) -> Result<Response, DynError> {
    Ok(with_status(StatusCode::OK, serde_json::to_vec(reply)?))
}

fn with_status(status: StatusCode, body: Vec<u8>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response
}
