//! A box that shortens builds by hiding its content from the compiler's `Send` and `Sync` checks.

use std::borrow::Borrow;
use std::ops::Deref;

/// Owns a `T` and gives read-only access to it through `Deref`.
///
/// To prove that a type is `Send` or `Sync`, the compiler visits every type that it contains. It repeats that for each
/// future, handler and extractor that refers to the type, which can take half of a crate's compile time. A trait object
/// ends the visit: `T` is checked once, in [`Opaque::new`]. Each access costs one indirect call.
pub struct Opaque<T>(Box<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    #[must_use]
    pub fn new(value: T) -> Self {
        Self(Box::new(value))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
