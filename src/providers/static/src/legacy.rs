//! The provider of 9009a13, which gets its variables from a function.

#![allow(deprecated)]

use std::{cell::RefCell, sync::Arc};

use quick_async_trait::async_trait;
use trellis_bootstrap::{AttachError, AttachProvider, Discovery};
use trellis_domain::CapabilitySet;

use crate::{StaticProvider, discover, read};

type LookUp = Arc<dyn Fn(&str) -> Option<String> + Send + Sync>;

thread_local! {
    /// Set while a listing is read, because credentials take a function pointer.
    static LOOK_UP: RefCell<Option<LookUp>> = const { RefCell::new(None) };
}

/// A [`StaticProvider`] with its own source of variables.
#[derive(Clone)]
#[deprecated = "use `StaticProvider`, which reads the variables of the process"]
pub struct StaticProviderWith(LookUp);

impl StaticProvider {
    /// A provider that calls `look_up` for the variables that a listing names.
    #[deprecated = "use `StaticProvider`, which reads the variables of the process"]
    #[expect(clippy::new_ret_no_self, reason = "`StaticProvider` has no fields")]
    pub fn new(
        look_up: impl Fn(&str) -> Option<String> + Send + Sync + 'static,
    ) -> StaticProviderWith {
        StaticProviderWith(Arc::new(look_up))
    }
}

#[async_trait]
impl AttachProvider for StaticProviderWith {
    fn name(&self) -> &'static str {
        StaticProvider.name()
    }

    fn capabilities(&self) -> CapabilitySet {
        StaticProvider.capabilities()
    }

    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError> {
        let look_up = Arc::clone(&self.0);
        let found = discover(cluster, |file| {
            LOOK_UP.set(Some(look_up));
            let found = read(file, |name| LOOK_UP.with_borrow(|it| it.as_ref()?(name)));
            LOOK_UP.set(None);
            found
        });
        found.await
    }
}
