//! Tells from their addresses whether two Bitcoin nodes are the same.

use trellis_chain::http::HttpConfig;

/// The same for all addresses of one node, which also answers every call at `/wallet/NAME`.
///
/// `None` for any other path, because a gateway can have several nodes behind one port.
pub(super) fn address_id(config: &HttpConfig) -> Option<String> {
    let mut url = config.url.expose();
    let is_direct = url.path() == "/" || url.path().starts_with("/wallet/");
    if !is_direct || url.query().is_some() {
        return None;
    }
    url.set_path("/");
    let origin = url.origin().ascii_serialization();
    let node = HttpConfig {
        url: url.into(),
        ..config.clone()
    };
    Some(node.loopback_id().unwrap_or(origin))
}

#[cfg(test)]
mod tests {
    use super::*;
    use trellis_chain::http::HttpAuth;

    #[test]
    fn the_wallets_of_a_node_are_one_node() {
        let id = |url: &str| address_id(&HttpConfig::new("", url.parse().unwrap(), HttpAuth::None));
        for (one, other, is_same) in [
            ("http://localhost:1", "http://127.0.0.1:1/wallet/a", true),
            (
                "http://a.invalid/wallet/a",
                "http://a.invalid/wallet/b",
                true,
            ),
            (
                "http://localhost:1/wallet/a",
                "http://localhost:2/wallet/a",
                false,
            ),
            (
                "http://a.invalid/wallet/a",
                "http://b.invalid/wallet/a",
                false,
            ),
            ("http://a.invalid/node-1", "http://a.invalid/node-2", false),
        ] {
            let found = id(one).is_some() && id(one) == id(other);
            assert_eq!(found, is_same, "{one} and {other}");
        }
    }
}
