//! Schemas that a node reports through the standard reflection service.

use std::{collections::BTreeSet, fmt::Display, sync::Arc};

use prost::Message;
use prost_reflect::DescriptorPool;
use trellis_requests::{
    RequestError,
    grpc::{Method, NOT_FOUND, Schema as _, Target},
};
use trellis_settings::suggest;

use crate::{
    channel::{Channel, frame},
    editions,
    pool::add_files,
    protos::{Protos, health, names_in},
};

/// Both versions have the same messages, and many servers have only one of them.
const PATHS: [&str; 2] = [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];
const UNIMPLEMENTED: i32 = 12;
const ADVICE: &str = "name its .proto files with `protos` in the application file";

#[derive(Clone, Message)]
struct Question {
    #[prost(string, optional, tag = 3)]
    file_by_name: Option<String>,
    #[prost(string, optional, tag = 4)]
    file_with_symbol: Option<String>,
    #[prost(string, optional, tag = 7)]
    services: Option<String>,
}

/// It has neither field if the node does not know what was asked for.
#[derive(Message)]
struct Reply {
    #[prost(message, optional, tag = 4)]
    files: Option<Files>,
    #[prost(message, optional, tag = 6)]
    services: Option<Services>,
}

#[derive(Message)]
struct Files {
    /// Encoded, because `FileDescriptorProto` has no fields for the features of editions.
    #[prost(bytes = "vec", repeated, tag = 1)]
    all: Vec<Vec<u8>>,
}

#[derive(Message)]
struct Services {
    #[prost(message, repeated, tag = 1)]
    all: Vec<Service>,
}

#[derive(Message)]
struct Service {
    #[prost(string, tag = 1)]
    name: String,
}

/// The method of `target`.
pub(crate) async fn method(target: Target<'_>) -> Result<Arc<dyn Method>, RequestError> {
    let path = target.request.url().path();
    let (service, _) = names_in(path);
    if service.starts_with("grpc.health.")
        && let Ok(Some(method)) = health().method(path)
    {
        return Ok(method);
    }
    let channel = Channel::open(target).await?;
    let pool = with_symbol(&channel, DescriptorPool::global(), service).await?;
    if let Some(method) = Protos(pool).method(path)? {
        return Ok(method);
    }
    let question = Question {
        services: Some("*".to_owned()),
        ..Question::default()
    };
    let known = ask(&channel, question).await?.services;
    let known = known.unwrap_or_default().all;
    let help = suggest(service, known.iter().map(|it| &*it.name));
    Err(RequestError::Schema(format!(
        "the node describes no service {service}; {help}"
    )))
}

/// `pool` with the file of `symbol` and its imports, as far as the node has them.
pub(crate) async fn with_symbol(
    channel: &Channel,
    mut pool: DescriptorPool,
    symbol: &str,
) -> Result<DescriptorPool, RequestError> {
    let mut known: BTreeSet<String> = pool.files().map(|it| it.name().to_owned()).collect();
    let mut asked = BTreeSet::new();
    let mut files = Vec::new();
    let mut next = Some(Question {
        file_with_symbol: Some(symbol.to_owned()),
        ..Question::default()
    });
    while let Some(question) = next {
        for encoded in ask(channel, question).await?.files.unwrap_or_default().all {
            let file = editions::decode(&encoded).map_err(unusable)?;
            if known.insert(file.name().to_owned()) {
                files.push(file);
            }
        }
        let mut imports = files.iter().flat_map(|it| &it.dependency);
        let missing = imports.find(|it| !known.contains(*it) && asked.insert((*it).clone()));
        next = missing.map(|name| Question {
            file_by_name: Some(name.clone()),
            ..Question::default()
        });
    }
    add_files(&mut pool, files).map_err(unusable)?;
    Ok(pool)
}

async fn ask(channel: &Channel, question: Question) -> Result<Reply, RequestError> {
    for path in PATHS {
        let question = frame(&question.encode_to_vec()).into();
        let (reply, status) = channel.unary(path, question, None).await?;
        match status.code {
            0 => {
                let reply = reply.transpose().map_err(unusable)?;
                return Reply::decode(reply.unwrap_or_default()).map_err(unusable);
            }
            UNIMPLEMENTED => {}
            NOT_FOUND => return Ok(Reply::default()),
            _ => {
                return Err(RequestError::Unknown(format!(
                    "the node has refused to describe its services, with {}: {}; {ADVICE}",
                    status.name(),
                    readable::text(&String::from_utf8_lossy(&status.message()))
                )));
            }
        }
    }
    Err(RequestError::Schema(format!(
        "the node has no reflection service; {ADVICE}"
    )))
}

fn unusable(error: impl Display) -> RequestError {
    RequestError::Schema(format!(
        "cannot use the schema that the node reports ({error}); {ADVICE}"
    ))
}
