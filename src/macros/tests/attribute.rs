//! The attribute moves bodies, and fits a trait that has the original attribute.

use std::any::type_name_of_val;

use futures::FutureExt as _;

#[async_trait::async_trait]
trait Greeter {
    type Reply;

    async fn greet(&mut self, name: &str, marks: (char, char), unused: &u8) -> Self::Reply;

    /// The path of the function that has the body.
    async fn place(&self) -> &'static str;
}

struct Host {
    greeted: usize,
}

#[trellis_macros::async_trait]
impl Greeter for Host {
    type Reply = String;

    async fn greet(&mut self, name: &str, (open, close): (char, char), _: &u8) -> Self::Reply {
        self.greeted += 1;
        format!("{open}{name}{close}")
    }

    async fn place(&self) -> &'static str {
        type_name_of_val(&|| ())
    }
}

#[test]
fn a_body_gets_its_arguments_and_runs_only_when_it_is_awaited() {
    let mut host = Host { greeted: 0 };
    drop(host.greet("node", ('<', '>'), &0));
    assert_eq!(host.greeted, 0);
    let reply = host.greet("node", ('<', '>'), &0).now_or_never();
    assert_eq!(reply.unwrap(), "<node>");
    assert_eq!(host.greeted, 1);
}

/// If `async-trait` renamed its lifetimes, everything would still compile, but slowly.
#[test]
fn a_body_is_moved_out_of_its_method() {
    let place = Host { greeted: 0 }.place().now_or_never().unwrap();
    assert!(place.contains("async_body"), "{place}");
}
