//! The address of one entry of the settings.

use std::fmt;

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use belfry_domain::ChannelKind;
use belfry_request::fields::FieldProblem;
use utoipa::IntoParams;

use crate::problem::Problem;

const CORS_ORIGINS: &str = "cors_origins";

/// The sections that can be stored. An entry can refer to those of earlier sections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Http,
    Outbox,
    Caps,
    Classes,
    Providers,
    Channels,
    Senders,
    Environments,
    AlertTargets,
}

impl Section {
    const ALL: [Self; 9] = [
        Self::Providers,
        Self::Channels,
        Self::Senders,
        Self::Environments,
        Self::Classes,
        Self::Caps,
        Self::AlertTargets,
        Self::Http,
        Self::Outbox,
    ];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Caps => "caps",
            Self::Classes => "classes",
            Self::Providers => "providers",
            Self::Channels => "channels",
            Self::Senders => "senders",
            Self::Environments => "environments",
            Self::Outbox => "outbox",
            Self::AlertTargets => "alerts.to",
        }
    }

    /// Whether an entry is one key, written as `{"value": …}`, instead of a table.
    #[must_use]
    pub const fn is_single_value(self) -> bool {
        matches!(self, Self::Http | Self::Outbox)
    }
}

/// Displayed as its dotted key, such as `providers.main`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct EntryKey {
    /// `providers`, `channels`, `senders`, `environments`, `classes`, `caps`, `alerts.to`, `http` or `outbox`.
    #[param(value_type = String, example = "providers")]
    pub section: Section,
    /// The entry's name. In `http`, it is `public_url` or `cors_origins`, and in `outbox`, `fallback`.
    #[param(pattern = "^[a-z][a-z0-9_-]{0,63}$", example = "main")]
    pub name: String,
}

impl EntryKey {
    #[must_use]
    pub fn parse(section: &str, name: &str) -> Option<Self> {
        Self::from_path(section, name).ok()
    }

    /// Whether this is `http.cors_origins`.
    #[must_use]
    pub fn is_cors_origins(&self) -> bool {
        self.section == Section::Http && self.name == CORS_ORIGINS
    }

    /// Says what follows if the stored entry at a dotted key cannot be applied.
    #[must_use]
    pub fn consequence_of_problem(dotted_key: &str) -> &'static str {
        match Self::split_section(dotted_key).and_then(|(section, name)| Self::parse(section, name)) {
            Some(key) if key.section == Section::AlertTargets => "it gets no alerts",
            Some(key) if key.is_cors_origins() => "its origins are not allowed",
            _ => "its messages wait",
        }
    }

    /// Splits a dotted key into its section and the rest. The name of a section may itself contain a dot.
    #[must_use]
    pub fn split_section(dotted_key: &str) -> Option<(&str, &str)> {
        let section = Section::AlertTargets.name();
        let target = dotted_key.strip_prefix(section).and_then(|rest| rest.strip_prefix('.'));
        target.map(|rest| (section, rest)).or_else(|| dotted_key.split_once('.'))
    }

    /// # Errors
    /// Says which of the two is invalid.
    pub fn from_path(section: &str, name: &str) -> Result<Self, FieldProblem> {
        let section = Section::ALL.into_iter().find(|known| known.name() == section).ok_or_else(|| {
            FieldProblem::new("/path/section", format!("must be one of {}", Section::ALL.map(Section::name).join(", ")))
        })?;
        let detail = match section {
            Section::Http if !["public_url", CORS_ORIGINS].contains(&name) => {
                "must be public_url or cors_origins; the other keys of http need the file".into()
            }
            Section::Outbox if name != "fallback" => "must be fallback; the other keys of outbox need the file".into(),
            Section::Channels if ChannelKind::ALL.iter().all(|channel| channel.name() != name) => {
                format!("must be {}", ChannelKind::list_names(|_| true, "or"))
            }
            _ => return Ok(Self { section, name: name.to_owned() }),
        };
        Err(FieldProblem::new("/path/name", detail))
    }
}

impl fmt::Display for EntryKey {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}", self.section.name(), self.name)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for EntryKey {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let path = Path::<(String, String)>::from_request_parts(parts, state).await;
        let (section, name) = path.map(|Path(path)| path).unwrap_or_default();
        Self::from_path(&section, &name).map_err(|problem| Problem::invalid(vec![problem]))
    }
}
