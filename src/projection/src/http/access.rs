//! Access: the tokens of tenants and of the operator.

use std::collections::BTreeMap;

use axum::http::{HeaderMap, StatusCode, header};
use sha2::{Digest, Sha256};

use super::ApiError;
use crate::{settings::Settings, types::TenantId};

/// Hashes are compared instead of tokens, so that the time of a comparison reveals nothing about valid tokens.
type Hash = [u8; 32];

/// The access rights of tenants and operators.
pub(super) struct Access {
    tenants: BTreeMap<Hash, TenantId>,
    /// The tenant of requests without a token; `None` if they are refused.
    open: Option<TenantId>,
    operator: Option<Hash>,
    /// The token in the storage folder. Other nodes do not know it, so it is only for decisions,
    /// which are never forwarded.
    generated: Option<Hash>,
}

impl Access {
    /// Uses the tokens of `settings`. Without any, and with one tenant only, everything but
    /// decisions is open.
    pub(super) fn new(settings: &Settings, generated: Option<&str>) -> Self {
        let tenants = settings.query_tokens.0.iter();
        let is_open = settings.query_tokens.0.is_empty() && !settings.multi_tenant;
        let operator = settings.operator_token.as_ref();
        Self {
            tenants: tenants
                .map(|(token, tenant)| (hash(token), tenant.clone()))
                .collect(),
            open: is_open.then(|| settings.default_tenant.clone()),
            operator: operator.map(|token| hash(&token.0)),
            generated: generated.map(hash),
        }
    }

    /// The tenant whose views a request may read.
    pub(super) fn tenant(&self, headers: &HeaderMap) -> Result<TenantId, ApiError> {
        if let Some(tenant) = &self.open {
            return Ok(tenant.clone());
        }
        if self.tenants.is_empty() {
            return Err(refused(
                "this node has several tenants and no tokens; set query_tokens",
            ));
        }
        let tenant = self.tenants.get(&token(headers)?);
        tenant.cloned().ok_or_else(|| refused("unknown token"))
    }

    /// Checks that a request comes from the operator.
    pub(super) fn operator(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        match self.operator {
            Some(operator) if token(headers)? == operator => Ok(()),
            Some(_) => Err(refused("this is not the operator_token of the node")),
            None if self.open.is_some() => Ok(()),
            None => Err(refused("this node accepts no operator; set operator_token")),
        }
    }

    /// Checks that a request may make a decision. That can drop events, so it always needs a token.
    pub(super) fn decider(&self, headers: &HeaderMap) -> Result<(), ApiError> {
        match self.generated {
            _ if self.operator.is_some() => self.operator(headers),
            Some(generated) if token(headers).is_ok_and(|token| token == generated) => Ok(()),
            Some(_) => Err(refused(
                "a decision needs the token in the file operator-token in the storage_path of the node; send it as Authorization: Bearer TOKEN, or set operator_token",
            )),
            None => Err(refused(
                "this node could not write a token for decisions; see its log, or set operator_token",
            )),
        }
    }
}

fn hash(token: &str) -> Hash {
    Sha256::digest(token).into()
}

fn token(headers: &HeaderMap) -> Result<Hash, ApiError> {
    let header = headers.get(header::AUTHORIZATION);
    let token = header.and_then(|header| header.to_str().ok()?.strip_prefix("Bearer "));
    token
        .filter(|token| !token.is_empty())
        .map(hash)
        .ok_or_else(|| refused("send a token as Authorization: Bearer TOKEN"))
}

fn refused(message: &str) -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, "unauthenticated", message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Secret, Tokens};

    fn access(operator: Option<&str>, tenants: &[&str]) -> Access {
        let tokens = tenants.iter();
        let tokens = tokens.map(|tenant| (format!("of-{tenant}"), (*tenant).into()));
        let settings = Settings {
            operator_token: operator.map(|token| Secret(token.into())),
            query_tokens: Tokens(tokens.collect()),
            ..Settings::default()
        };
        Access::new(&settings, None)
    }

    fn headers(token: &str) -> HeaderMap {
        let value = format!("Bearer {token}").parse().unwrap();
        HeaderMap::from_iter([(header::AUTHORIZATION, value)])
    }

    #[test]
    fn a_tenant_is_known_by_its_token_only() {
        let access = access(None, &["north", "south"]);
        let tenant = access.tenant(&headers("of-south")).unwrap();
        assert_eq!(tenant.as_str(), "south");
        for token in ["", "south", "of-sout", "of-south2"] {
            assert!(access.tenant(&headers(token)).is_err(), "{token}");
        }
        assert!(access.tenant(&HeaderMap::new()).is_err());
    }

    #[test]
    fn without_tokens_one_tenant_is_open_and_several_are_closed() {
        assert!(access(None, &[]).tenant(&HeaderMap::new()).is_ok());
        let settings = Settings {
            multi_tenant: true,
            ..Settings::default()
        };
        let several = Access::new(&settings, None);
        assert!(several.tenant(&HeaderMap::new()).is_err());
        assert!(several.operator(&HeaderMap::new()).is_err());
    }

    #[test]
    fn a_node_without_a_usable_token_refuses_all_decisions() {
        for access in [access(None, &[]), access(Some(""), &[])] {
            assert!(access.decider(&HeaderMap::new()).is_err());
            assert!(access.decider(&headers("")).is_err());
        }
    }

    #[test]
    fn tenants_are_not_operators() {
        let none = HeaderMap::new();
        assert!(access(None, &[]).operator(&none).is_ok());
        assert!(
            access(None, &["north"])
                .operator(&headers("of-north"))
                .is_err()
        );
        for tenants in [&[][..], &["north"]] {
            let access = access(Some("secret"), tenants);
            assert!(access.operator(&headers("secret")).is_ok());
            assert!(access.operator(&headers("of-north")).is_err());
            assert!(access.operator(&none).is_err());
        }
    }
}
