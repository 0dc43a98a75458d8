//! Lanes. Separate lanes prevent one unhealthy provider from delaying another.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Defines an enum whose variants each have a stable text name, used by serde, `Display` and `FromStr`.
macro_rules! named_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$vdoc:meta])* $variant:ident = $text:literal),+ $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::serde::Serialize, ::serde::Deserialize)]
        pub enum $name { $($(#[$vdoc])* #[serde(rename = $text)] $variant),+ }

        impl $name {
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $text),+ }
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, out: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                out.write_str(self.name())
            }
        }

        impl ::std::str::FromStr for $name {
            type Err = $crate::lane::UnknownNameError;

            fn from_str(text: &str) -> Result<Self, $crate::lane::UnknownNameError> {
                Self::ALL.iter().copied().find(|variant| variant.name() == text).ok_or($crate::lane::UnknownNameError)
            }
        }
    };
}
pub(crate) use named_enum;

/// Name of the built-in provider that is always present. It stores messages for developers to inspect and sends
/// nothing.
pub const OUTBOX_PROVIDER: &str = "outbox";

/// An outbox's id for a message is this prefix and a sequence number.
pub const OUTBOX_REF_PREFIX: &str = "outbox-";

/// Whether a delivery goes to the built-in outbox, or was stored by an outbox provider with another name.
#[must_use]
pub fn is_outbox(provider: &str, provider_ref: Option<&str>) -> bool {
    let sequence_number = provider_ref.and_then(|id| id.strip_prefix(OUTBOX_REF_PREFIX));
    provider == OUTBOX_PROVIDER || sequence_number.is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Reserved name that no provider has. Its lanes hold deliveries to devices that no provider serves, until one is
/// configured.
pub const UNSERVED_PROVIDER: &str = "unserved";

/// The text is not the name of any variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownNameError;

impl fmt::Display for UnknownNameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("unknown name")
    }
}

impl std::error::Error for UnknownNameError {}

named_enum!(
    /// Determines which waiting deliveries are sent first. High-priority lanes always have workers.
    Priority {
        High = "high",
        Normal = "normal",
        Low = "low",
    }
);

impl Priority {
    /// A pool with fewer permits cannot be divided among the priorities, and so counts as this large.
    pub const MIN_POOL_SIZE: u16 = 3;

    /// Returns the part of a provider's `concurrency` that this priority may use. The rest is reserved for higher ones.
    #[must_use]
    pub fn share_of(self, concurrency: u16) -> u16 {
        let concurrency = concurrency.max(Self::MIN_POOL_SIZE);
        match self {
            Self::High => concurrency,
            Self::Normal => concurrency - concurrency.div_ceil(4),
            Self::Low => concurrency - concurrency.div_ceil(4) - concurrency / 4,
        }
    }
}

/// The queue for one provider and priority. A backlog in one lane never delays another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lane {
    /// The provider's name in the configuration, or `outbox` for the built-in mock provider.
    pub provider: String,
    pub priority: Priority,
}

impl Lane {
    #[must_use]
    pub fn new(provider: impl Into<String>, priority: Priority) -> Self {
        Self { provider: provider.into(), priority }
    }

    /// Returns `prefix` and the `Display` text, built in a single allocation.
    #[must_use]
    pub fn to_text_after(&self, prefix: &str) -> String {
        [prefix, &self.provider, "/", self.priority.name()].concat()
    }
}

impl fmt::Display for Lane {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.provider, self.priority)
    }
}

impl FromStr for Lane {
    type Err = UnknownNameError;

    fn from_str(text: &str) -> Result<Self, UnknownNameError> {
        let (provider, priority) = text.rsplit_once('/').ok_or(UnknownNameError)?;
        Ok(Self::new(provider, priority.parse()?))
    }
}

impl Serialize for Lane {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Lane {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
