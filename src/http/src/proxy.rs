//! Proxies from the environment; loopback and private networks are requested directly.

use std::env;

use reqwest::{NoProxy, Proxy};

/// Addresses that are requested directly, in the format of `NO_PROXY`: loopback (also IPv4-mapped), private and link-local networks.
const DIRECT: &str = "localhost,127.0.0.0/8,::1,::ffff:127.0.0.0/104,\
    10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,169.254.0.0/16,fc00::/7,fe80::/10";

/// Makes a proxy from its address.
type MakeProxy = fn(String) -> reqwest::Result<Proxy>;

/// The proxies in the environment. Variable names may be in lower case.
pub(crate) fn from_environment() -> Vec<Proxy> {
    proxies(|name| env::var(name).ok())
}

fn proxies(variable: impl Fn(&str) -> Option<String>) -> Vec<Proxy> {
    let value = |name: &str| {
        let value = variable(name).or_else(|| variable(&name.to_lowercase()));
        value.filter(|value| !value.is_empty())
    };
    let direct = match value("NO_PROXY") {
        Some(direct) => format!("{direct},{DIRECT}"),
        None => DIRECT.to_owned(),
    };
    let kinds: [(&str, MakeProxy); 3] = [
        ("HTTP_PROXY", Proxy::http),
        ("HTTPS_PROXY", Proxy::https),
        ("ALL_PROXY", Proxy::all),
    ];
    let named = kinds
        .into_iter()
        .filter_map(|(name, make)| make(value(name)?).ok());
    named
        .map(|proxy| proxy.no_proxy(NoProxy::from_string(&direct)))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::{
        io::{Read as _, Write as _},
        net::TcpListener,
        thread,
    };

    use super::*;

    /// A server that answers every request with `name`.
    fn serve(address: &str, name: &'static str) -> Option<u16> {
        let listener = TcpListener::bind((address, 0)).ok()?;
        let port = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let _ = stream.read(&mut [0; 1024]);
                let length = name.len();
                let answer = format!(
                    "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{name}"
                );
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        Some(port)
    }

    #[tokio::test]
    async fn only_requests_to_other_hosts_use_the_proxy() {
        let proxy = format!("http://127.0.0.1:{}", serve("127.0.0.1", "proxy").unwrap());
        let node = serve("127.0.0.1", "node").unwrap();
        let mut urls = vec![
            (format!("http://127.0.0.1:{node}"), "node"),
            (format!("http://localhost:{node}"), "node"),
            (format!("http://[::ffff:127.0.0.1]:{node}"), "node"),
            ("http://example.invalid/".to_owned(), "proxy"),
            ("http://192.0.2.1/".to_owned(), "proxy"),
        ];
        urls.extend(
            serve("127.0.0.2", "node").map(|port| (format!("http://127.0.0.2:{port}"), "node")),
        );
        urls.extend(serve("::1", "node").map(|port| (format!("http://[::1]:{port}"), "node")));
        for variable in ["HTTP_PROXY", "http_proxy", "ALL_PROXY"] {
            let environment = |name: &str| (name == variable).then(|| proxy.clone());
            let builder = proxies(environment)
                .into_iter()
                .fold(crate::builder().no_proxy(), reqwest::ClientBuilder::proxy);
            let client = builder.build().unwrap();
            for (url, expected) in &urls {
                let answer = client.get(url).send().await.unwrap();
                assert_eq!(answer.text().await.unwrap(), *expected, "{variable} {url}");
            }
        }
    }

    #[test]
    fn without_variables_there_is_no_proxy() {
        assert!(proxies(|_| None).is_empty());
        assert!(proxies(|_| Some(String::new())).is_empty());
    }
}
