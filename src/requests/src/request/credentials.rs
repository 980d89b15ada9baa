//! Credentials: the header `Authorization`, and the named parts of a request that a stub received.

mod named;

use std::sync::LazyLock;

use readable::{conceal, conceal_after, is_distinct};
use regex::Regex;

pub use self::named::ReceivedCredentials;
use super::{Request, kind::RequestKind};

/// Whether a header with this `name` carries a credential.
pub fn is_authorization(name: &str) -> bool {
    ["authorization", "proxy-authorization"]
        .iter()
        .any(|it| name.eq_ignore_ascii_case(it))
}

/// The values that a command line gives to that header, as in `curl -H 'Authorization: Bearer {{ token }}'`.
pub fn credentials_in(command: &str) -> impl Iterator<Item = &str> {
    static HEADER: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?i)['"](?:proxy-)?authorization: *((?:\{\{.*?\}\}|[^'"\\])+)"#)
            .expect("the expression is valid")
    });
    HEADER
        .captures_iter(command)
        .map(|it| it.extract::<1>().1[0])
}

/// Keeps the `value` of that header out of all later output, also without its scheme.
pub fn conceal_credential(value: &str) {
    let value = value.trim();
    let (scheme, credential) = value.split_once(' ').unwrap_or(("authorization:", value));
    // A short word, such as that of `Bearer wrong`, is a secret only in its place.
    conceal_after(&format!("{scheme} "), credential.trim());
    if is_distinct(value) {
        conceal(value);
    }
}

impl Request {
    /// The templates of its credentials.
    #[doc(hidden)]
    pub fn credentials(&self) -> Vec<&str> {
        let mut found = Vec::new();
        for form in self.forms() {
            if let Some(to) = form.kind.destination() {
                let headers = to.headers.iter().filter(|(name, _)| is_authorization(name));
                found.extend(headers.map(|(_, value)| value.as_str()));
            } else if let RequestKind::Command { line, .. } = &form.kind {
                found.extend(credentials_in(line));
            }
        }
        found
    }
}
