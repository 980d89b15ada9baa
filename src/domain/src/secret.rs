//! Credentials whose secrets are never shown.

use std::{cmp::Ordering, convert::Infallible, fmt, str::FromStr};

use secrecy::{ExposeSecret as _, SecretString};
use serde::{Serialize, Serializer};

const SHOWN: &str = "***";

/// A password or token. `Debug`, `Display` and `Serialize` print `***`, and its memory is erased when it is dropped.
#[derive(Clone)]
pub struct Secret(SecretString);

impl PartialEq for Secret {
    fn eq(&self, other: &Self) -> bool {
        self.expose() == other.expose()
    }
}

impl Eq for Secret {}

impl PartialOrd for Secret {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Secret {
    fn cmp(&self, other: &Self) -> Ordering {
        self.expose().cmp(other.expose())
    }
}

impl Secret {
    /// This secret, masked in all later output of this process, also where a node repeats it.
    #[must_use]
    pub fn concealed(self) -> Self {
        readable::conceal(self.expose());
        self
    }

    /// The secret in plain text.
    pub fn expose(&self) -> &str {
        self.0.expose_secret()
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text.into())
    }
}

impl FromStr for Secret {
    type Err = Infallible;

    fn from_str(text: &str) -> Result<Self, Infallible> {
        Ok(Self(text.into()))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SHOWN)
    }
}

impl fmt::Display for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(SHOWN)
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(SHOWN)
    }
}

/// The credential of a client.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Credential {
    /// HTTP basic authentication.
    Basic {
        /// The user.
        user: String,
        /// The password.
        password: Secret,
    },
    /// A bearer token.
    Bearer(Secret),
}

impl Credential {
    /// The kind, `basic` or `bearer`; preflight compares it.
    pub fn class(&self) -> &'static str {
        match self {
            Self::Basic { .. } => "basic",
            Self::Bearer(_) => "bearer",
        }
    }
}

impl fmt::Display for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {SHOWN}", self.class())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HIDDEN: &str = "correct horse";

    /// Serialises a secret; a formatter is the simplest serialiser.
    struct Serialized<'a>(&'a Secret);

    impl fmt::Display for Serialized<'_> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.0.serialize(f)
        }
    }

    fn secret() -> Secret {
        HIDDEN.parse().unwrap()
    }

    #[test]
    fn no_trait_shows_a_secret() {
        let secret = secret();
        let serialized = Serialized(&secret);
        let shown = format!("{secret} {secret:?} {secret:#?} {serialized}");
        assert_eq!(shown, "*** *** *** ***");
        assert_eq!(secret.expose(), HIDDEN);
        assert_eq!(Secret::from(HIDDEN.to_owned()), secret);
    }

    #[test]
    fn a_credential_shows_only_its_kind() {
        let user = "carol".to_owned();
        let password = secret();
        for (credential, class) in [
            (Credential::Basic { user, password }, "basic"),
            (Credential::Bearer(secret()), "bearer"),
        ] {
            let shown = format!("{credential} {credential:?} {credential:#?}");
            assert!(!shown.contains(HIDDEN), "{shown}");
            assert_eq!(credential.class(), class);
            assert_eq!(credential.to_string(), format!("{class} ***"));
        }
    }
}
