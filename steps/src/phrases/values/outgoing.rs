//! Builds the request of a step, with its body, and with the headers, cookies and recorded values of the scenario.

use std::time::Duration;

use cucumber::gherkin::Step;
use readable::{conceal_named, is_received};
use trellis_apps::AppFile;
use trellis_domain::NodeState;
use trellis_harness::{
    phrase::{RequestText, Template, Upload, media_type_of, rows_of},
    world::{TrellisWorld, arguments::split_at_env},
};
use trellis_requests::{Field, Request, data};
use trellis_sessions::{StepError, StepResult};

use super::{effects::input, requests::ANSWER_WITHIN};

/// The request that a phrase refers to, with the doc string or the table of the step `body`.
pub(super) async fn request_of(
    world: &mut TrellisWorld,
    written: &RequestText,
    body: Option<&Step>,
) -> StepResult<Request> {
    let mut request = written_request(world, written)?.into_stream(Request::is_websocket);
    if request.is_grpc() && calls_stream(world, &request).await? {
        request = request.into_stream(Request::is_grpc);
    }
    completed(world, request, body)
}

/// The same for load, for which each message on a WebSocket is a request.
pub(super) fn repeated_request_of(
    world: &mut TrellisWorld,
    written: &RequestText,
    body: Option<&Step>,
) -> StepResult<Request> {
    let request = written_request(world, written)?;
    completed(world, request, body)
}

fn written_request(world: &mut TrellisWorld, written: &RequestText) -> StepResult<Request> {
    let values = world.values()?;
    let state = world.value_state();
    let text = state.request(written)?;
    let request = values.file().request(&text);
    let request = request.map_err(|error| StepError::mistake(data::fill_text(&error)))?;
    if text.contains(' ') {
        return Ok(request);
    }
    state.require(&request.recalled())?;
    let request = request.with_recorded(&state.recorded);
    request.map_err(StepError::mistake)
}

/// Whether the gRPC method of `request` is a stream. If no node can tell, the call itself will fail with the reason.
async fn calls_stream(world: &mut TrellisWorld, request: &Request) -> StepResult<bool> {
    let values = world.values()?;
    let headers = world.value_state().headers.clone();
    let request = request.clone().with_headers(headers);
    let mut nodes = values.cluster().all_nodes();
    nodes.sort_by_key(|it| it.state != NodeState::Running);
    for client in nodes.iter().filter_map(|it| values.client(it.name()).ok()) {
        let is_up = client.node().state == NodeState::Running;
        // The others only have the time to find the method in `protos`.
        let within = if is_up { ANSWER_WITHIN } else { Duration::ZERO };
        let asked = client.calls_stream(&request, within);
        if let Ok(is_stream) = world.interruptible(asked).await? {
            return Ok(is_stream);
        }
    }
    Ok(false)
}

/// `request` with what the scenario and the step `body` add to it.
fn completed(
    world: &mut TrellisWorld,
    request: Request,
    body: Option<&Step>,
) -> StepResult<Request> {
    let values = world.values()?;
    let state = world.value_state();
    let mut request = request.with_headers(state.headers.clone());
    if let Some(jar) = &state.cookies {
        request = request.with_cookies(jar);
    }
    let Some(step) = body else { return Ok(request) };
    if request.has_params() {
        let text = "the parameters are given twice: after the method, and below the step";
        return Err(StepError::mistake(text));
    }
    if step.table.is_some() {
        let rows = form_rows(step).map_err(StepError::mistake)?.into_iter();
        let fields = rows.map(|[name, cell]| {
            let field = field(world, values.file(), &name, &cell)?;
            Ok((name, field))
        });
        return request
            .with_form(fields.collect::<StepResult<_>>()?)
            .map_err(StepError::mistake);
    }
    if let Some(text) = &step.docstring {
        let template = state.template(&text.into())?;
        request = request.with_doc_string(&template, media_type_of(step).as_deref());
    }
    Ok(request)
}

/// The templates and uploads of the body in the doc string, or of the form in the table.
pub(crate) fn body(step: &Step) -> Result<(Vec<Template>, Vec<Upload>), String> {
    if step.table.is_none() {
        return Ok((vec![input(step)?], Vec::new()));
    }
    let rows = form_rows(step)?;
    let values = rows.iter().map(|[_, value]| value);
    let paths = values.clone().filter_map(|it| uploaded_path(it));
    let known = paths.filter(|path| !path.contains('{'));
    let uploads = known.map(|path| Upload(path.to_owned())).collect();
    Ok((values.map(Template::of_request).collect(), uploads))
}

/// The names and values of the form in the table.
fn form_rows(step: &Step) -> Result<Vec<[String; 2]>, String> {
    let rows = rows_of(step, ["field", "value"]).map_err(|problem| {
        format!("the step needs a doc string, or a form; for a form, {problem}")
    })?;
    if rows.iter().any(|row| row.iter().all(String::is_empty)) {
        return Err(
            "the form has an empty row, which would be sent as a field; remove it".to_owned(),
        );
    }
    Ok(rows)
}

/// The path in a cell `file(PATH)`.
fn uploaded_path(cell: &str) -> Option<&str> {
    cell.strip_circumfix("file(", ')')
}

/// The template for a cell. A secret such as that of `Bearer env(TOKEN)` is read and concealed.
pub(super) fn cell_template(world: &mut TrellisWorld, cell: &str) -> StepResult<String> {
    let Some((before, variable)) = split_at_env(cell) else {
        return world.value_state().template(&cell.into());
    };
    let secret = data::placeholder(&world.secret_of(variable)?.into());
    Ok(world.value_state().template(&before.into())? + &secret)
}

fn field(world: &mut TrellisWorld, app: &AppFile, name: &str, cell: &str) -> StepResult<Field> {
    let Some(path) = uploaded_path(cell) else {
        let template = cell_template(world, cell)?;
        let text = data::fill_text(&template);
        // Reports show a field as `name=value`.
        if text != cell && is_received(&text) {
            conceal_named(name, &text);
        }
        return Ok(Field::Text(template));
    };
    let path = world.value_state().fill(&path.into())?;
    let content = app.read_beside(&path).map_err(StepError::mistake)?;
    let name = path.rsplit('/').next().unwrap_or_default();
    Ok(Field::Upload(name.to_owned(), content))
}
