//! Bodies that are not one template: forms and files.

use url::form_urlencoded::Serializer;

pub(super) const FORM: &str = "application/x-www-form-urlencoded";
/// The type of a body whose request states none.
pub(crate) const JSON: &str = "application/json";

#[derive(Debug)]
pub(crate) enum Payload {
    File(Vec<u8>),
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
            Self::File(_) => &[][..],
            Self::Form(fields) => fields,
        };
        fields.iter().filter_map(|(_, field)| match field {
            Field::Text(text) => Some(text),
            Field::Upload(..) => None,
        })
    }

    /// Its content type and its bytes, with each template passed through `render`.
    pub(crate) fn encode<E>(
        &self,
        render: impl Fn(&str) -> Result<String, E>,
    ) -> Result<(String, Vec<u8>), E> {
        match self {
            Self::File(content) => Ok((JSON.to_owned(), content.clone())),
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
    pub(crate) fn shown(&self, render: impl Fn(&str) -> String) -> String {
        let line = |(name, field): &(String, Field)| match field {
            Field::Text(text) => format!("{name}={}", render(text)),
            Field::Upload(file, _) => format!("{name}=file({file})"),
        };
        match self {
            Self::File(content) => format!("a file of {} bytes", content.len()),
            Self::Form(fields) => fields.iter().map(line).collect::<Vec<_>>().join("\n"),
        }
    }
}

/// RFC 7578. The forms of `reqwest` are streams, which cannot be sent again after a redirect or as load.
fn multipart<E>(
    fields: &[(String, Field)],
    render: impl Fn(&str) -> Result<String, E>,
) -> Result<(String, Vec<u8>), E> {
    let boundary = format!("{:032x}", fastrand::u128(..));
    let escaped = |name: &str| {
        name.replace('"', "%22")
            .replace('\r', "%0D")
            .replace('\n', "%0A")
    };
    let mut body = Vec::new();
    for (name, field) in fields {
        let name = escaped(name);
        body.extend(
            format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"").bytes(),
        );
        match field {
            Field::Text(text) => body.extend(format!("\r\n\r\n{}", render(text)?).bytes()),
            Field::Upload(file, content) => {
                let media_type = mime_guess::from_path(file).first_or_octet_stream();
                let file = escaped(file);
                body.extend(
                    format!("; filename=\"{file}\"\r\nContent-Type: {media_type}\r\n\r\n").bytes(),
                );
                body.extend(content);
            }
        }
        body.extend(b"\r\n");
    }
    body.extend(format!("--{boundary}--\r\n").bytes());
    Ok((format!("multipart/form-data; boundary={boundary}"), body))
}
