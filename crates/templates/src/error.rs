//! Template errors and render errors. Neither ever contains a caller's value, because both appear in responses, logs
//! and records.

use std::fmt;
use std::time::Duration;

use belfry_sandbox::JobError;
use serde::{Deserialize, Serialize};

/// An error in a template's files, found when they are loaded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TemplateError {
    /// Empty if the error concerns the templates folder itself.
    pub template: String,
    /// Path within the template's folder.
    pub file: String,
    /// 1-based; 0 if unknown.
    pub line: usize,
    pub message: String,
    /// 1-based, in characters; 0 if unknown.
    pub column: usize,
}

impl fmt::Display for TemplateError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.template.is_empty() {
            write!(out, "{}", self.template)?;
        }
        if !self.file.is_empty() {
            write!(out, "/{}", self.file)?;
        }
        if self.line > 0 {
            write!(out, ":{}", self.line)?;
        }
        let separator = if self.template.is_empty() && self.file.is_empty() { "" } else { ": " };
        write!(out, "{separator}{}", self.message)
    }
}

impl std::error::Error for TemplateError {}

/// Returns the 1-based line and column of a byte offset.
pub(crate) fn position_at(text: &str, offset: usize) -> (usize, usize) {
    let before = &text[..text.floor_char_boundary(offset)];
    (before.matches('\n').count() + 1, before.chars().rev().take_while(|c| *c != '\n').count() + 1)
}

/// Kinds of render error, distinguished by how a caller handles them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RenderErrorKind {
    /// There is no template of that name.
    UnknownTemplate,
    /// The pinned version is not in memory: fetch its files, pass them to [`crate::TemplateCatalog::import`], and
    /// render again.
    UnknownVersion,
    /// The content has nothing for this channel.
    NoContentForChannel,
    /// The render inputs have no address in the requested slot.
    NoSuchAddress,
    /// A variable that the template uses is not in the data.
    MissingVariable,
    /// The template failed on this data, for example with a type error.
    Failed,
    /// The result is larger than its limit, or took too much work.
    TooLarge,
    /// The sandbox ended the render for its CPU time or memory.
    LimitExceeded,
    /// Rendering did not finish in time, or no thread or sandbox process was free. A retry may succeed.
    TimedOut,
}

/// Why a message could not be rendered. Used for a response's `errors` and a record's reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenderError {
    pub kind: RenderErrorKind,
    /// `<template>/<file>`; empty if no file is at fault.
    pub file: String,
    /// 1-based; 0 if unknown.
    pub line: usize,
    /// JSON pointer to the missing or invalid data. For a loop variable, it points to the list being iterated. `None`
    /// for a variable that the template computed itself.
    pub pointer: Option<String>,
    /// The variable that is not in the data, as the template names it.
    pub missing_variable: Option<Box<str>>,
    /// A description that contains no data value.
    pub message: String,
    /// When the sandbox expects to have time for this message.
    pub retry_after: Option<Duration>,
}

impl RenderError {
    #[must_use]
    pub fn new(kind: RenderErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            file: String::new(),
            line: 0,
            pointer: None,
            missing_variable: None,
            message: message.into(),
            retry_after: None,
        }
    }

    pub(crate) fn from_job_error(error: &JobError, message: String) -> Self {
        let kind = if error.is_limit() { RenderErrorKind::LimitExceeded } else { RenderErrorKind::TimedOut };
        let retry_after = if let JobError::Busy { retry_after } = error { Some(*retry_after) } else { None };
        Self { retry_after, ..Self::new(kind, message) }
    }

    #[must_use]
    pub fn in_file(mut self, file: impl Into<String>) -> Self {
        self.file = file.into();
        self
    }

    #[must_use]
    pub fn at_pointer(mut self, pointer: &str) -> Self {
        self.pointer = Some(pointer.to_owned());
        self
    }
}

impl fmt::Display for RenderError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.file.as_str(), self.line) {
            ("", _) => {}
            (file, 0) => write!(out, "{file}: ")?,
            (file, line) => write!(out, "{file}:{line}: ")?,
        }
        out.write_str(&self.message)
    }
}

impl std::error::Error for RenderError {}
