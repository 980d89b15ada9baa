//! Schemas that a node reports through the standard reflection service.

use std::{collections::BTreeSet, sync::Arc};

use prost::Message;
use prost_reflect::{DescriptorPool, prost_types::FileDescriptorProto};
use tonic::Code;
use trellis_requests::{
    RequestError,
    grpc::{Method, STATUSES, Schema as _, Target},
};
use trellis_settings::suggest;

use crate::{
    channel::Channel,
    protos::{Protos, health, names_in},
};

/// Both versions have the same messages, and many servers have only one of them.
const PATHS: [&str; 2] = [
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];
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
    #[prost(message, repeated, tag = 1)]
    all: Vec<FileDescriptorProto>,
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
    let mut channel = Channel::open(target).await?;
    let pool = with_symbol(&mut channel, DescriptorPool::global(), service).await?;
    if let Some(method) = Protos(pool).method(path)? {
        return Ok(method);
    }
    let question = Question {
        services: Some("*".to_owned()),
        ..Question::default()
    };
    let known = ask(&mut channel, question).await?.services;
    let known = known.unwrap_or_default().all;
    let help = suggest(service, known.iter().map(|it| &*it.name));
    Err(RequestError::Schema(format!(
        "the node describes no service {service}; {help}"
    )))
}

/// `pool` with the file of `symbol` and its imports, as far as the node has them.
pub(crate) async fn with_symbol(
    channel: &mut Channel,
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
        let found = ask(channel, question).await?.files.unwrap_or_default().all;
        let is_new = |file: &FileDescriptorProto| known.insert(file.name().to_owned());
        files.extend(found.into_iter().filter(is_new));
        let mut imports = files.iter().flat_map(|it| &it.dependency);
        let missing = imports.find(|it| !known.contains(*it) && asked.insert((*it).clone()));
        next = missing.map(|name| Question {
            file_by_name: Some(name.clone()),
            ..Question::default()
        });
    }
    // Many servers lack the files that only declare options, which no message needs.
    for file in files
        .iter_mut()
        .filter(|it| it.public_dependency.is_empty())
    {
        file.dependency.retain(|it| known.contains(it));
    }
    pool.add_file_descriptor_protos(files).map_err(unusable)?;
    Ok(pool)
}

async fn ask(channel: &mut Channel, question: Question) -> Result<Reply, RequestError> {
    for path in PATHS {
        match channel.unary(path, question.encode_to_vec().into()).await? {
            Ok(response) => return Reply::decode(response.into_inner()).map_err(unusable),
            Err(status) if status.code() == Code::Unimplemented => {}
            Err(status) if status.code() == Code::NotFound => return Ok(Reply::default()),
            Err(status) => {
                return Err(RequestError::Unknown(format!(
                    "the node has refused to describe its services, with {}: {}; {ADVICE}",
                    STATUSES[status.code() as usize],
                    readable::text(status.message())
                )));
            }
        }
    }
    Err(RequestError::Schema(format!(
        "the node has no reflection service; {ADVICE}"
    )))
}

fn unusable(error: impl std::error::Error) -> RequestError {
    RequestError::Schema(format!(
        "cannot use the schema that the node reports ({error}); {ADVICE}"
    ))
}
