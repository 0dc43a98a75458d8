//! The problems of a request. Validation collects **every** problem instead of stopping at the first, so that a caller
//! can fix a request in one go.

use std::fmt::Display;

use belfry_core::crypto::links::KeyId;
use belfry_core::policy::regions::HomeRegion;
use belfry_templates::RenderErrorKind;
use serde::Serialize;

use super::json::child_pointer;

/// A validation error in one field.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FieldProblem {
    /// JSON pointer into the request.
    pub pointer: String,
    /// What is wrong and what is expected; never the value itself.
    pub detail: String,
    /// Set if other code acts on what is wrong.
    #[serde(skip)]
    pub kind: Option<ProblemKind>,
    /// Whether validation timed out; the field itself is not invalid.
    #[serde(skip)]
    pub timed_out: bool,
    /// What validation failed to read; the field itself is not invalid.
    #[serde(skip)]
    pub unreadable: Option<Unreadable>,
    /// Set if the problem is that a message could not be rendered.
    #[serde(skip)]
    pub render_error: Option<RenderErrorKind>,
    /// The variable that a template or an expression reads and the data lacks.
    #[serde(skip)]
    pub missing_variable: Option<Box<str>>,
    /// The other region that must handle this request; the field itself is not invalid.
    #[serde(skip)]
    pub home_region: Option<Box<HomeRegion>>,
    /// Where the problem is, if the field holds a file.
    #[serde(skip)]
    pub position: Option<Box<FilePosition>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProblemKind {
    /// The recipient has no address on a channel.
    MissingAddress,
    /// A channel has no provider.
    NoProvider,
    /// The providers of this channel would refuse the message without a call.
    Unsendable(belfry_domain::ChannelKind),
    UnknownField,
    /// No row of a table names a known column.
    HeaderNotFound,
    /// A table has bytes that are not valid in its encoding.
    InvalidEncoding,
    /// A workflow's step depends on opens or clicks that are not tracked.
    NotTracked,
    /// A template lacks the unsubscribe link that its class offers.
    MissingUnsubscribe,
    /// The request is outside the limits of its restricted key.
    Forbidden,
}

impl ProblemKind {
    /// Returns the `code` that responses show. Kinds on which only the server acts have none.
    #[must_use]
    pub const fn code(self) -> Option<&'static str> {
        match self {
            Self::MissingAddress | Self::Unsendable(_) | Self::UnknownField | Self::Forbidden => None,
            Self::NoProvider => Some("no_provider"),
            Self::HeaderNotFound => Some("header_not_found"),
            Self::InvalidEncoding => Some("invalid_encoding"),
            Self::NotTracked => Some("not_tracked"),
            Self::MissingUnsubscribe => Some("missing_unsubscribe"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreadable {
    Categories,
    /// A stored setting that concerns the request, and that this node cannot apply.
    Settings,
    Profile,
    Destinations,
    /// One recipient's destinations are encrypted with this key, which the node lacks.
    DestinationsKey(KeyId),
}

/// A place in a file. Lines and columns are 1-based, and 0 if unknown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FilePosition {
    pub file: String,
    pub line: usize,
    pub column: usize,
}

/// Describes the first `limit` problems and counts the rest.
#[must_use]
pub fn summarize_problems(problems: &[FieldProblem], limit: usize) -> Vec<String> {
    let descriptions = problems.iter().take(limit).map(|problem| format!("{} {}", problem.pointer, problem.detail));
    descriptions
        .chain((problems.len() > limit).then(|| format!("{} more not listed", problems.len() - limit)))
        .collect()
}

impl FieldProblem {
    #[must_use]
    pub fn new(pointer: impl Into<String>, detail: impl Into<String>) -> Self {
        Self {
            pointer: pointer.into(),
            detail: detail.into(),
            kind: None,
            timed_out: false,
            unreadable: None,
            render_error: None,
            missing_variable: None,
            home_region: None,
            position: None,
        }
    }

    #[must_use]
    pub fn with_kind(self, kind: ProblemKind) -> Self {
        Self { kind: Some(kind), ..self }
    }

    /// Whether validation did not finish, so that the same request may be accepted later.
    #[must_use]
    pub const fn is_retryable(&self) -> bool {
        self.timed_out || self.unreadable.is_some()
    }
}

/// The validation errors found in a request so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Problems {
    /// Errors that apply regardless of when the request is made.
    pub permanent: Vec<FieldProblem>,
    /// Errors that depend on the current time or configuration: the same request may have been valid earlier.
    pub transient: Vec<FieldProblem>,
}

/// Maximum number of problems reported in one response.
pub const MAX_REPORTED_PROBLEMS: usize = 100;

impl Problems {
    /// Runs `validate`, and returns its value if it reported nothing.
    ///
    /// # Errors
    /// Every problem, sorted by pointer.
    pub fn collect<T>(validate: impl FnOnce(&mut Self) -> Option<T>) -> Result<T, Vec<FieldProblem>> {
        let mut problems = Self::default();
        validate(&mut problems).filter(|_| problems.is_empty()).ok_or_else(|| problems.into_sorted())
    }

    /// Runs `validate` for the member or item `name`. It sees only its own problems, and its pointers are relative to that
    /// value, so no pointer is built for a valid request.
    pub fn within<T>(&mut self, name: impl Display, validate: impl FnOnce(&mut Self) -> T) -> T {
        let mut inner = Self::default();
        let value = validate(&mut inner);
        if !inner.is_empty() {
            self.append_under(&name, &mut inner);
        }
        value
    }

    /// Moves the problems of the member or item `name` here.
    pub(super) fn append_under(&mut self, name: &dyn Display, inner: &mut Self) {
        let prefix = child_pointer("", &name.to_string());
        for (target, source) in
            [(&mut self.permanent, &mut inner.permanent), (&mut self.transient, &mut inner.transient)]
        {
            source.truncate(MAX_REPORTED_PROBLEMS.saturating_sub(target.len()));
            source.iter_mut().for_each(|problem| problem.pointer.insert_str(0, &prefix));
            target.append(source);
        }
    }

    /// Returns the value of `result`, or reports its error at `pointer`.
    pub fn check<T>(&mut self, pointer: &str, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|detail| self.add(pointer, detail.to_string())).ok()
    }

    /// Whether a permanent problem has been reported at `pointer`.
    #[must_use]
    pub fn has_any_at(&self, pointer: &str) -> bool {
        self.permanent.iter().any(|problem| problem.pointer == pointer)
    }

    pub fn add(&mut self, pointer: impl Into<String>, detail: impl Into<String>) {
        self.add_permanent(FieldProblem::new(pointer, detail));
    }

    pub fn add_permanent(&mut self, problem: FieldProblem) {
        if self.permanent.len() < MAX_REPORTED_PROBLEMS {
            self.permanent.push(problem);
        }
    }

    pub fn add_transient(&mut self, problem: FieldProblem) {
        if self.transient.len() < MAX_REPORTED_PROBLEMS {
            self.transient.push(problem);
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.permanent.is_empty() && self.transient.is_empty()
    }

    /// Returns all problems, sorted by pointer. For a commonly misplaced field, the detail says where it belongs.
    #[must_use]
    pub fn into_sorted(self) -> Vec<FieldProblem> {
        let mut problems: Vec<_> = self.permanent.into_iter().chain(self.transient).collect();
        problems.sort_by(|left, right| left.pointer.cmp(&right.pointer));
        problems.truncate(MAX_REPORTED_PROBLEMS);
        for problem in problems.iter_mut().filter(|problem| problem.kind == Some(ProblemKind::UnknownField)) {
            if let Some((_, location)) = MISPLACED_MEMBERS.iter().find(|(pointer, _)| *pointer == problem.pointer) {
                problem.detail = format!("unknown field; it belongs at {location}");
            }
        }
        problems
    }
}

/// Commonly misplaced members of a notification request, each with its correct location.
const MISPLACED_MEMBERS: &[(&str, &str)] = &[
    ("/to/cc", "/content/cc"),
    ("/to/bcc", "/content/bcc"),
    ("/cc", "/content/cc"),
    ("/bcc", "/content/bcc"),
    ("/to/data", "/data"),
    ("/to/template", "/template"),
    ("/content/data", "/data"),
    ("/content/template", "/template"),
    ("/content/locale", "/to/locale"),
    ("/content/time_zone", "/to/time_zone"),
];
