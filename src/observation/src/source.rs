//! The sources of an observer, and the provider that lists them.

use trellis_macros::async_trait;

/// Any error that application code returns to the runtime.
pub type DynError = Box<dyn std::error::Error + Send + Sync>;

/// A source and its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedSource<S> {
    /// Unique among the sources of one runtime.
    pub name: String,
    /// The application's client or endpoint.
    pub source: S,
}

impl<S> ObservedSource<S> {
    /// Names a source.
    pub fn new(name: impl Into<String>, source: S) -> Self {
        Self {
            name: name.into(),
            source,
        }
    }
}

/// Lists the current sources, at the start of each cycle.
///
/// An empty list is valid. An error fails the cycle; the last snapshot is kept.
#[async_trait]
pub trait SourceProvider<S>: Send + Sync + 'static {
    /// The current sources, in display order.
    ///
    /// # Cancel safety
    /// May be dropped at an await point, at its deadline or when the runtime stops.
    async fn sources(&self) -> Result<Vec<ObservedSource<S>>, DynError>;
}

/// A fixed list of sources.
#[derive(Clone, Debug)]
pub struct StaticSources<S>(Vec<ObservedSource<S>>);

impl<S> StaticSources<S> {
    /// A provider that always returns `sources`.
    pub fn new(sources: impl IntoIterator<Item = ObservedSource<S>>) -> Self {
        Self(sources.into_iter().collect())
    }
}

#[async_trait]
impl<S: Clone + Send + Sync + 'static> SourceProvider<S> for StaticSources<S> {
    async fn sources(&self) -> Result<Vec<ObservedSource<S>>, DynError> {
        Ok(self.0.clone())
    }
}
