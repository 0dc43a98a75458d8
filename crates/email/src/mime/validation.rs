//! Final validation of an email before it is built. It uses the same rules as request validation
//! ([`belfry_core::message::mail`]), so it fails only for a message that bypassed that validation.

use belfry_core::message::mail::{
    MAX_ATTACHMENTS, MAX_HEADERS, MAX_PROVIDER_HEADERS, UNSUBSCRIBE_HEADER_COUNT, alternative_type_error,
    attachment_errors, header_error, header_name_error, header_value_error,
};
use belfry_core::message::{AlternativeBody, Attachment};
use thiserror::Error;

use crate::address::ParseAddressError;

/// A validation error in an email. `Display` never shows a value.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum MailValidationError {
    #[error("header {index} {reason}")]
    Header { index: usize, reason: &'static str },
    #[error("the message has more than {MAX_HEADERS} headers")]
    TooManyHeaders,
    #[error("raw header {index} {reason}")]
    RawHeader { index: usize, reason: &'static str },
    #[error("alternative {index}: content_type {reason}")]
    Alternative { index: usize, reason: &'static str },
    #[error("attachment {index}: {field} {reason}")]
    Attachment { index: usize, field: &'static str, reason: &'static str },
    #[error("the message has more than {MAX_ATTACHMENTS} attachments")]
    TooManyAttachments,
    #[error("the attachments exceed 10 MiB in total")]
    AttachmentsTooLarge,
    #[error("{field}: the address {reason}")]
    Address { field: &'static str, reason: ParseAddressError },
    #[error("the message has no To recipient")]
    MissingTo,
}

/// Validates an email's custom headers and returns the first error.
pub(super) fn check_headers(headers: &[(String, String)]) -> Result<(), MailValidationError> {
    if headers.len() > MAX_HEADERS + UNSUBSCRIBE_HEADER_COUNT + MAX_PROVIDER_HEADERS {
        return Err(MailValidationError::TooManyHeaders);
    }
    let find_error = |(index, (name, value)): (usize, &(String, String))| {
        header_error(name, value, &headers[..index]).map(|reason| MailValidationError::Header { index, reason })
    };
    headers.iter().enumerate().find_map(find_error).map_or(Ok(()), Err)
}

/// Validates an email's raw headers and returns the first error.
pub(super) fn check_raw_headers(headers: &[(String, String)]) -> Result<(), MailValidationError> {
    let find_error = |(index, (name, value)): (usize, &(String, String))| {
        let reason = header_name_error(name).or_else(|| header_value_error(value))?;
        Some(MailValidationError::RawHeader { index, reason })
    };
    headers.iter().enumerate().find_map(find_error).map_or(Ok(()), Err)
}

/// Validates an email's alternative bodies and returns the first error.
pub(super) fn check_alternatives(alternatives: &[AlternativeBody]) -> Result<(), MailValidationError> {
    let find_error = |(index, part): (usize, &AlternativeBody)| {
        alternative_type_error(&part.content_type).map(|reason| MailValidationError::Alternative { index, reason })
    };
    alternatives.iter().enumerate().find_map(find_error).map_or(Ok(()), Err)
}

/// Validates an email's attachments without decoding them and returns the first error.
pub(super) fn check_attachments(attachments: &[Attachment]) -> Result<(), MailValidationError> {
    if attachments.len() > MAX_ATTACHMENTS {
        return Err(MailValidationError::TooManyAttachments);
    }
    let find_error = |(index, attachment): (usize, &Attachment)| {
        let first_error = attachment_errors(attachment, &attachments[..index]).into_iter().next();
        first_error.map(|(field, reason)| MailValidationError::Attachment { index, field, reason })
    };
    attachments.iter().enumerate().find_map(find_error).map_or(Ok(()), Err)
}
