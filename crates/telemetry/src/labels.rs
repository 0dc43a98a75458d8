//! Metric label values: members of fixed sets, or configured names. Any other value is counted as `other`, so that
//! callers cannot create new time series.

use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use prometheus_client::encoding::{EncodeLabelValue, LabelValueEncoder};

/// The label value for any name that is not configured.
pub(super) const OTHER_LABEL: Label = Label(LabelText::Fixed("other"));

/// The configured names that are allowed as label values.
#[derive(Clone, Debug, Default)]
pub struct LabelNames {
    classes: BTreeSet<Arc<str>>,
    providers: BTreeSet<Arc<str>>,
    caps: BTreeSet<Arc<str>>,
}

impl LabelNames {
    #[must_use]
    pub fn new<'a>(classes: impl IntoIterator<Item = &'a str>, providers: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            classes: classes.into_iter().map(Arc::from).collect(),
            providers: providers.into_iter().map(Arc::from).collect(),
            caps: BTreeSet::new(),
        }
    }

    #[must_use]
    pub fn with_caps<'a>(self, caps: impl IntoIterator<Item = &'a str>) -> Self {
        Self { caps: caps.into_iter().map(Arc::from).collect(), ..self }
    }

    pub(super) fn has_provider(&self, name: &str) -> bool {
        self.providers.contains(name)
    }

    pub(super) fn class(&self, name: &str) -> Label {
        label_or_other(&self.classes, name)
    }

    pub(super) fn provider(&self, name: &str) -> Label {
        label_or_other(&self.providers, name)
    }

    pub(super) fn cap(&self, name: &str) -> Label {
        label_or_other(&self.caps, name)
    }
}

fn label_or_other(names: &BTreeSet<Arc<str>>, name: &str) -> Label {
    names.get(name).map_or(OTHER_LABEL, |name| Label(LabelText::Configured(name.clone())))
}

/// A label's value.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Label(LabelText);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum LabelText {
    Fixed(&'static str),
    Configured(Arc<str>),
}

impl LabelText {
    fn as_str(&self) -> &str {
        match self {
            Self::Fixed(text) => text,
            Self::Configured(text) => text,
        }
    }
}

/// Every metric update hashes its labels. This writes to the hasher once, and the derived code three times.
impl Hash for LabelText {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write(self.as_str().as_bytes());
    }
}

impl From<&'static str> for Label {
    fn from(text: &'static str) -> Self {
        Self(LabelText::Fixed(text))
    }
}

impl EncodeLabelValue for Label {
    fn encode(&self, encoder: &mut LabelValueEncoder) -> fmt::Result {
        self.0.as_str().encode(encoder)
    }
}

/// Returns the label for an HTTP status. Only the statuses that Belfry responds with get their own value.
pub(super) fn status_label(code: u16) -> Label {
    const KNOWN_STATUSES: [(u16, &str); 22] = [
        (200, "200"),
        (201, "201"),
        (202, "202"),
        (204, "204"),
        (304, "304"),
        (400, "400"),
        (401, "401"),
        (403, "403"),
        (404, "404"),
        (405, "405"),
        (406, "406"),
        (408, "408"),
        (409, "409"),
        (410, "410"),
        (411, "411"),
        (413, "413"),
        (415, "415"),
        (422, "422"),
        (429, "429"),
        (500, "500"),
        (503, "503"),
        (504, "504"),
    ];
    KNOWN_STATUSES
        .iter()
        .find(|(known_code, _)| *known_code == code)
        .map_or(OTHER_LABEL, |(_, text)| Label::from(*text))
}

pub(super) fn method_label(name: &str) -> Label {
    const KNOWN_METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
    KNOWN_METHODS.into_iter().find(|known_method| *known_method == name).map_or(OTHER_LABEL, Label::from)
}
