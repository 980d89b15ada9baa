//! Bodies that are not one template: forms and files.

use futures::{FutureExt as _, TryStreamExt as _};
use reqwest::multipart::{Form, Part};
use url::form_urlencoded::Serializer;

/// The media type of a form without files.
pub const FORM: &str = "application/x-www-form-urlencoded";
/// The type of a body whose request states none.
pub const JSON: &str = "application/json";

/// A body that is not one template.
#[derive(Debug)]
pub enum Payload {
    /// Its media type and its content.
    File(&'static str, Vec<u8>),
    /// The names and values of its fields.
    Form(Vec<(String, Field)>),
}

/// The value of a field of a form.
#[derive(Debug)]
pub enum Field {
    /// A template.
    Text(String),
    /// The name and the content of a file.
    Upload(String, Vec<u8>),
}

impl Payload {
    pub(super) fn templates(&self) -> impl Iterator<Item = &String> {
        let fields = match self {
            Self::File(..) => &[][..],
            Self::Form(fields) => fields,
        };
        fields.iter().filter_map(|(_, field)| match field {
            Field::Text(text) => Some(text),
            Field::Upload(..) => None,
        })
    }

    /// Its content type and its bytes, with each template passed through `render`.
    pub fn encode<E>(
        &self,
        render: impl Fn(&str) -> Result<String, E>,
    ) -> Result<(String, Vec<u8>), E> {
        match self {
            Self::File(media_type, content) => Ok(((*media_type).to_owned(), content.clone())),
            Self::Form(fields) if self.templates().count() < fields.len() => {
                multipart(fields, render)
            }
            Self::Form(fields) => {
                let mut form = Serializer::new(String::new());
                for ((name, _), text) in fields.iter().zip(self.templates()) {
                    form.append_pair(name, &render(text)?);
                }
                Ok((FORM.to_owned(), form.finish().into()))
            }
        }
    }

    /// For reports. Nothing is encoded, so that secrets can be masked.
    pub fn shown(&self, render: impl Fn(&str) -> String) -> String {
        let line = |(name, field): &(String, Field)| match field {
            Field::Text(text) => format!("{name}={}", render(text)),
            Field::Upload(file, _) => format!("{name}=file({file})"),
        };
        match self {
            Self::File(_, content) => format!("a file of {} bytes", content.len()),
            Self::Form(fields) => fields.iter().map(line).collect::<Vec<_>>().join("\n"),
        }
    }
}

/// A form of `reqwest` is a stream. Its bytes are collected, so that they can be sent again after a redirect or as load.
fn multipart<E>(
    fields: &[(String, Field)],
    render: impl Fn(&str) -> Result<String, E>,
) -> Result<(String, Vec<u8>), E> {
    // Names are written as by a browser, since few servers read `name*=`.
    let mut form = Form::new().percent_encode_noop();
    for (name, field) in fields {
        let part = match field {
            Field::Text(text) => Part::text(render(text)?),
            Field::Upload(file, content) => Part::bytes(content.clone())
                .file_name(file.clone())
                .mime_str(mime_guess::from_path(file).first_or_octet_stream().as_ref())
                .expect("it is a media type"),
        };
        let name = name.replace('"', "%22");
        form = form.part(name.replace('\r', "%0D").replace('\n', "%0A"), part);
    }
    let content_type = format!("multipart/form-data; boundary={}", form.boundary());
    let chunks = form.into_stream().try_collect::<Vec<_>>().now_or_never();
    let chunks = chunks
        .and_then(Result::ok)
        .expect("all parts are in memory");
    Ok((content_type, chunks.concat()))
}
