//! A Lua script and its hash. Scripts are called by hash, and loaded from source when missing from the server's script
//! cache.

use crate::codec::expand_placeholders;

/// The Lua script of one store operation.
pub struct Script {
    /// Used in errors and traces.
    pub name: &'static str,
    text: String,
    hash: String,
    /// Index of the argument (`0` or `1`) that tells the script it may have run before, if the script has one.
    pub retry_flag_index: Option<usize>,
    oom_variant: Option<Box<Self>>,
}

impl Script {
    /// Builds a script by concatenating `parts`: the shared preludes, then the operation. Placeholders such as
    /// `${delivery.STATE}` are replaced with numbers from the stored layouts.
    ///
    /// # Panics
    /// If the source has an unknown placeholder.
    #[must_use]
    pub fn new(name: &'static str, parts: &[&str]) -> Self {
        Self::from_source(name, &parts.concat())
    }

    /// Builds a script that may write even when the server is out of memory. For scripts that finish work or free
    /// memory: otherwise in-flight work could not be completed and would be repeated.
    ///
    /// # Panics
    /// As [`Script::new`].
    #[must_use]
    pub fn allow_oom(name: &'static str, parts: &[&str]) -> Self {
        Self::from_source(name, &format!("#!lua flags=allow-oom\n{}", parts.concat()))
    }

    /// Builds a script of which only some calls may write when the server is out of memory: those that stop sending,
    /// which goes on there. Its reads need the plain form, which also runs on a server that refuses writes.
    ///
    /// # Panics
    /// As [`Script::new`].
    #[must_use]
    pub fn may_allow_oom(name: &'static str, parts: &[&str]) -> Self {
        Self { oom_variant: Some(Box::new(Self::allow_oom(name, parts))), ..Self::new(name, parts) }
    }

    /// Selects the form of a script from [`Script::may_allow_oom`].
    #[must_use]
    pub fn allowing_oom(&self, is_allowed: bool) -> &Self {
        self.oom_variant.as_deref().filter(|_| is_allowed).unwrap_or(self)
    }

    /// Declares the argument (1-based, as in Lua) that flags a retry after a lost reply. On a retry, the script must
    /// return the same items as the first run and must not mistake that run's writes for another client's.
    #[must_use]
    pub fn with_retry_flag(self, argument_number: usize) -> Self {
        Self { retry_flag_index: Some(argument_number - 1), ..self }
    }

    fn from_source(name: &'static str, source: &str) -> Self {
        let text = expand_placeholders(source)
            .unwrap_or_else(|placeholder| panic!("Lua script `{name}` has an unknown placeholder `{placeholder}`"));
        let hash = redis::Script::new(&text).get_hash().to_owned();
        Self { name, text, hash, retry_flag_index: None, oom_variant: None }
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Lowercase hex SHA-1 of the source, by which Redis identifies the script.
    #[must_use]
    pub fn hash(&self) -> &str {
        &self.hash
    }
}
