//! The paths below `/_stub`, by which steps set the rules of a stub and read its record.

use std::time::Duration;

use http_body_util::{BodyExt as _, Limited};
use hyper::{Request, StatusCode, body::Incoming, header::HeaderValue};
use serde::Serialize;
use trellis_apps::{
    CountQuestion, Items, RequestsQuestion, STEP_HEADER, StubClient, StubCount, StubRule,
};
use trellis_bootstrap::DynError;
use trellis_clock::timeout;

use super::{
    Response, Stub,
    pattern::Pattern,
    record::{Record, RequestId},
    rules::Rule,
};

/// How long a step waits for the bodies of requests that it has counted.
const BODIES_WITHIN: Duration = Duration::from_secs(5);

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
            return json(&count(stub, serde_json::from_slice(&body)?).await?);
        }
        ("POST", "/_stub/unmet") => return json(&stub.0.borrow().unmet_rules()),
        ("POST", "/_stub/requests") => {
            let requests = requests(stub, serde_json::from_slice(&body)?).await?;
            return Ok(with_status(StatusCode::OK, requests));
        }
        ("PUT", "/_stub/responses") => {
            let written: StubRule = serde_json::from_slice(&body)?;
            let group = head.headers.get(STEP_HEADER).map(HeaderValue::as_bytes);
            let rule = Rule::new(written, group.map(serde_json::from_slice).transpose()?)?;
            stub.change(|it| it.add_rule(rule));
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

async fn count(stub: &Stub, question: CountQuestion) -> Result<StubCount, DynError> {
    let pattern: Pattern = question.like.parse()?;
    let mut count = 0;
    let mut last = None;
    let mut has_enough = |record: &Record| {
        for (id, is_match) in record.after(last, &pattern) {
            last = Some(id);
            count += u64::from(is_match);
        }
        count >= question.until
    };
    let mut changes = stub.0.subscribe();
    let _ = timeout(question.within, changes.wait_for(&mut has_enough)).await;
    let record = stub.0.borrow();
    has_enough(&record);
    Ok(StubCount {
        count,
        garbled: record.garbled(),
        recent: record.recent(),
    })
}

async fn requests(stub: &Stub, question: RequestsQuestion) -> Result<Vec<u8>, DynError> {
    let pattern: Pattern = question.like.parse()?;
    let mut ids: Vec<RequestId> = (stub.0.borrow().after(None, &pattern))
        .filter_map(|(id, is_match)| is_match.then_some(id))
        .take(question.to.try_into()?)
        .skip(question.from.try_into()?)
        .collect();
    let all = ids.clone();
    let have_arrived = |record: &Record| {
        ids.retain(|id| record.is_arriving(*id));
        ids.is_empty()
    };
    let mut changes = stub.0.subscribe();
    let _ = timeout(BODIES_WITHIN, changes.wait_for(have_arrived)).await;

    let mut bytes = Vec::new();
    for id in all {
        if let Some(request) = stub.change(|it| it.kept(id)) {
            request.encode(&mut bytes);
        }
        if bytes.len() > StubClient::REQUESTS_BYTES_MAX {
            return Err(Items::too_large().into());
        }
    }
    Ok(bytes)
}

fn json(reply: &impl Serialize) -> Result<Response, DynError> {
    Ok(with_status(StatusCode::OK, serde_json::to_vec(reply)?))
}

fn with_status(status: StatusCode, body: Vec<u8>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response
}
