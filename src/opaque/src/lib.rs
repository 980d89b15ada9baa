//! A shared pointer that shortens builds.
//!
//! For each method of an `#[async_trait]` implementation, the compiler proves again that its future is `Send`, by a walk through all types that the future can reach.
//! From a handle such as a cluster or an HTTP client that takes up to a second. [`Opaque`] ends the walk: its value is checked once, where it is created.

use std::{borrow::Borrow, fmt, ops::Deref, sync::Arc};

/// Like an `Arc<T>`, but `Send` and `Sync` without a look at `T`.
///
/// ```
/// use std::sync::atomic::{AtomicU8, Ordering};
///
/// let count = opaque::Opaque::new(AtomicU8::new(0));
/// let clone = count.clone();
/// std::thread::spawn(move || clone.store(1, Ordering::SeqCst)).join().unwrap();
/// assert_eq!(count.load(Ordering::SeqCst), 1);
/// ```
pub struct Opaque<T>(Arc<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    /// Shares `value`.
    pub fn new(value: T) -> Self {
        Self(Arc::new(value))
    }
}

impl<T> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}

impl<T: fmt::Debug> fmt::Debug for Opaque<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, f)
    }
}
