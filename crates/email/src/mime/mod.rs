//! Builds an email's bytes from lettre's parts, with every header value encoded by Belfry. It uses no randomness and no
//! clock, so a retry is identical octet for octet.
//!
//! `multipart/mixed` (attachments) wraps `multipart/alternative` (text, AMP etc., HTML, calendar), which
//! wraps `multipart/related` (HTML and its inline images). Each layer is only present if needed.

mod body;
pub(crate) mod header;
pub(crate) mod size;
mod validation;

use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::mail::{MAX_ATTACHMENT_BYTES, is_address_list};
use belfry_core::message::{AlternativeBody, Attachment, EmailMessage, Mailbox, OutgoingMessage};
use lettre::Message;
use lettre::message::header::{ContentType, Date, Header, HeaderName, HeaderValue};
use lettre::message::{MessageBuilder, MultiPart, SinglePart};
use thiserror::Error;

use crate::address::{EmailAddress, ParseAddressError, split_mailbox};
use crate::calendar;
use crate::dkim::DkimSigner;
use validation::{check_alternatives, check_attachments, check_headers, check_raw_headers};

pub use validation::MailValidationError;

/// The provider's configured sender.
#[derive(Clone, Debug)]
pub struct MailSender {
    pub name: Option<String>,
    pub address: EmailAddress,
}

impl MailSender {
    /// Parses `Name <address>`.
    ///
    /// # Errors
    /// A [`ParseAddressError`] if the address is invalid.
    pub fn parse(text: &str) -> Result<Self, ParseAddressError> {
        if is_address_list(text) {
            return Err(ParseAddressError::List);
        }
        let (name, address) = split_mailbox(text);
        Ok(Self { name, address: EmailAddress::parse(address)? })
    }

    /// Returns the provider's settings fingerprint, which changes with the sender. The sender also determines the
    /// domain of the Message-ID.
    pub(crate) fn fingerprint(&self) -> String {
        [self.name.as_deref().unwrap_or_default(), " <", self.address.as_str(), ">"].concat()
    }
}

/// An email that is ready to send to one recipient.
#[derive(Clone)]
pub struct BuiltMail {
    pub from: EmailAddress,
    pub to: EmailAddress,
    /// Whether an address in the envelope or a header has a non-ASCII local part.
    pub needs_smtputf8: bool,
    /// The message with CRLF line endings throughout, including after the last line, and not yet dot-stuffed.
    pub bytes: Vec<u8>,
}

/// Why an email cannot be built. `Display` never shows a value.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum MailBuildError {
    #[error("{0}")]
    Invalid(#[from] MailValidationError),
    #[error("the message is not an email")]
    NotAMail,
    #[error("the email could not be signed")]
    Signing,
    #[error("the email could not be assembled: {0}")]
    Lettre(String),
}

/// Builds the copy of `mail` that goes to `outgoing.address`. `provider_headers` replace the email's own headers of the
/// same names.
///
/// # Errors
/// A [`MailBuildError`], which is permanent and the same on every attempt.
pub fn build(
    mail: &EmailMessage,
    outgoing: &OutgoingMessage,
    sender: &MailSender,
    signer: Option<&DkimSigner>,
    provider_headers: &[(&str, String)],
) -> Result<BuiltMail, MailBuildError> {
    validate(mail)?;
    let from = match &mail.from {
        Some(mailbox) => HeaderMailbox::parse("from", mailbox)?,
        None => HeaderMailbox { name: sender.name.clone(), address: sender.address.clone() },
    };
    let envelope_to = EmailAddress::parse(&outgoing.address.0)
        .map_err(|reason| MailValidationError::Address { field: "address", reason })?;
    let original_sender = mail.original_headers.as_ref().and_then(|original| original.sender.as_ref());
    let mut address_headers = AddressHeaders {
        sender: original_sender.map(|mailbox| HeaderMailbox::parse("sender", mailbox)).transpose()?,
        reply_to: HeaderMailbox::parse_all("reply_to", &mail.reply_to)?,
        to: HeaderMailbox::parse_all("to", &mail.to)?,
        cc: HeaderMailbox::parse_all("cc", &mail.cc)?,
        from,
    };
    if address_headers.to.is_empty() && address_headers.cc.is_empty() {
        return Err(MailValidationError::MissingTo.into());
    }
    if outgoing.omits_utf8_addresses && !envelope_to.needs_smtputf8() {
        // Otherwise this copy would bounce at any server without SMTPUTF8 (RFC 6531, 3.2).
        for mailboxes in [&mut address_headers.to, &mut address_headers.cc] {
            mailboxes.retain(|mailbox| !mailbox.address.needs_smtputf8());
        }
    }
    let needs_smtputf8 =
        envelope_to.needs_smtputf8() || sender.address.needs_smtputf8() || address_headers.needs_smtputf8();
    let builder = builder_with_headers(mail, outgoing, &address_headers, provider_headers);
    let message_key = outgoing.message_key.to_string();
    let mime_message = assemble_mime(builder, mail, &message_key)?;
    let mut bytes = mime_message.formatted();
    if let Some(signer) = signer {
        let signature = signer.sign(&bytes, outgoing.date).map_err(|_| MailBuildError::Signing)?;
        bytes = [signature.as_bytes(), &bytes].concat();
    }
    Ok(BuiltMail { from: sender.address.clone(), to: envelope_to, needs_smtputf8, bytes })
}

/// Validates everything in an email except its addresses.
pub(crate) fn validate(mail: &EmailMessage) -> Result<(), MailValidationError> {
    check_headers(&mail.headers)?;
    check_raw_headers(&mail.raw_headers)?;
    check_attachments(&mail.attachments)?;
    check_alternatives(&mail.alternatives)
}

/// Returns the Message-ID of an email from `from`, with its angle brackets. Only the first send of a relayed email has
/// the original one, because a mailbox would hide a later send as a duplicate.
pub(crate) fn message_id(mail: &EmailMessage, outgoing: &OutgoingMessage, from: &EmailAddress) -> String {
    match mail.original_headers.as_ref().and_then(|original| original.message_id.as_deref()) {
        Some(original_id) if outgoing.send == 1 => header::replace_control_chars(original_id),
        _ => format!("<{}@{}>", outgoing.message_key, from.ascii_domain()),
    }
}

/// Returns the full References of a relayed email, which replaces the shortened one among its custom headers.
pub(crate) fn references_header(mail: &EmailMessage) -> Option<(&'static str, String)> {
    let references = mail.original_headers.as_ref()?.references.as_deref()?;
    Some(("References", header::replace_control_chars(references)))
}

struct HeaderMailbox {
    name: Option<String>,
    address: EmailAddress,
}

impl HeaderMailbox {
    fn parse(field: &'static str, mailbox: &Mailbox) -> Result<Self, MailBuildError> {
        let address =
            EmailAddress::parse(&mailbox.email.0).map_err(|reason| MailValidationError::Address { field, reason })?;
        Ok(Self { name: mailbox.name.clone(), address })
    }

    fn parse_all(field: &'static str, mailboxes: &[Mailbox]) -> Result<Vec<Self>, MailBuildError> {
        mailboxes.iter().map(|mailbox| Self::parse(field, mailbox)).collect()
    }
}

struct AddressHeaders {
    from: HeaderMailbox,
    sender: Option<HeaderMailbox>,
    reply_to: Vec<HeaderMailbox>,
    to: Vec<HeaderMailbox>,
    cc: Vec<HeaderMailbox>,
}

impl AddressHeaders {
    fn needs_smtputf8(&self) -> bool {
        let lists = [&self.reply_to, &self.to, &self.cc];
        self.from.address.needs_smtputf8()
            || lists.into_iter().flatten().chain(&self.sender).any(|mailbox| mailbox.address.needs_smtputf8())
    }
}

/// Sets every header except the MIME headers. `Message-ID` and `Date` derive from the stored record.
fn builder_with_headers(
    mail: &EmailMessage,
    outgoing: &OutgoingMessage,
    address_headers: &AddressHeaders,
    provider_headers: &[(&str, String)],
) -> MessageBuilder {
    let date = SystemTime::UNIX_EPOCH + Duration::from_millis(u64::try_from(outgoing.date.0).unwrap_or(0));
    let mailbox_header = |name: &'static str, mailboxes: &[HeaderMailbox]| {
        let mailboxes = mailboxes.iter().map(|mailbox| (mailbox.name.as_deref(), mailbox.address.as_str()));
        pre_encoded_header(HeaderName::new_from_ascii_str(name), header::format_mailboxes(name, mailboxes))
    };
    let encoded_from = header::format_mailboxes(
        "From",
        [(address_headers.from.name.as_deref(), address_headers.from.address.as_str())],
    );
    // lettre parses From to check that it is present, so give it the bare address as the raw value.
    let from_address = address_headers.from.address.as_str().to_owned();
    let mut builder = Message::builder().envelope(placeholder_envelope()).header(Date::new(date)).raw_header(
        HeaderValue::dangerous_new_pre_encoded(HeaderName::new_from_ascii_str("From"), from_address, encoded_from),
    );
    for (name, mailboxes) in [
        ("Sender", address_headers.sender.as_slice()),
        ("Reply-To", address_headers.reply_to.as_slice()),
        ("To", address_headers.to.as_slice()),
        ("Cc", address_headers.cc.as_slice()),
    ] {
        if !mailboxes.is_empty() {
            builder = builder.raw_header(mailbox_header(name, mailboxes));
        }
    }
    if address_headers.to.is_empty() && address_headers.cc.is_empty() {
        let empty_group = "undisclosed-recipients:;".to_owned();
        builder = builder.raw_header(pre_encoded_header(HeaderName::new_from_ascii_str("To"), empty_group));
    }
    let subject = header::encode_unstructured("Subject", &mail.subject);
    builder = builder.raw_header(pre_encoded_header(HeaderName::new_from_ascii_str("Subject"), subject)).raw_header(
        pre_encoded_header(
            HeaderName::new_from_ascii_str("Message-ID"),
            message_id(mail, outgoing, &address_headers.from.address),
        ),
    );
    let added_headers: Vec<(&str, String)> = provider_headers.iter().cloned().chain(references_header(mail)).collect();
    for (name, encoded) in encode_custom_headers(mail, &added_headers) {
        // The names were validated earlier: only letters, digits, - and _.
        if let Ok(header_name) = HeaderName::new_from_ascii(name.to_owned()) {
            builder = builder.raw_header(pre_encoded_header(header_name, encoded));
        }
    }
    builder
}

/// Encodes the email's and the provider's headers, with one entry per name. lettre keeps only one value per name, so a
/// repeated header is appended to the first one's value as an extra `Name: value` line.
fn encode_custom_headers<'a>(
    mail: &'a EmailMessage,
    provider_headers: &'a [(&'a str, String)],
) -> Vec<(&'a str, String)> {
    let is_replaced = |name: &str| {
        provider_headers.iter().any(|(provider_header_name, _)| provider_header_name.eq_ignore_ascii_case(name))
    };
    let mut fields: Vec<(&str, String)> = Vec::new();
    let mut add_field = |name: &'a str, encoded: String| match fields
        .iter_mut()
        .find(|(existing_name, _)| existing_name.eq_ignore_ascii_case(name))
    {
        Some((_, lines)) => lines.push_str(&format!("\r\n{name}: {encoded}")),
        None => fields.push((name, encoded)),
    };
    for (name, value) in mail.headers.iter().filter(|(name, _)| !is_replaced(name)) {
        add_field(name, header::encode_unstructured(name, value));
    }
    for (name, value) in &mail.raw_headers {
        // Mailgun merges all `X-Mailgun-Variables` headers, so the caller's can be kept alongside Belfry's.
        if !is_replaced(name) || name.eq_ignore_ascii_case("X-Mailgun-Variables") {
            add_field(name, header::encode_raw(name, value));
        }
    }
    for (name, value) in provider_headers {
        add_field(name, header::encode_unstructured(name, value));
    }
    fields
}

/// Returns a dummy SMTP envelope, which stops lettre from deriving an envelope from To, Cc and Bcc. It is never read;
/// the real envelope is in [`BuiltMail`].
fn placeholder_envelope() -> lettre::address::Envelope {
    let placeholder = lettre::Address::new_dangerous("nobody", "invalid");
    lettre::address::Envelope::new(None, vec![placeholder])
        .unwrap_or_else(|_| unreachable!("the envelope has a recipient"))
}

fn pre_encoded_header(name: HeaderName, encoded: String) -> HeaderValue {
    HeaderValue::dangerous_new_pre_encoded(name, String::new(), encoded)
}

fn assemble_mime(builder: MessageBuilder, mail: &EmailMessage, message_key: &str) -> Result<Message, MailBuildError> {
    // Without HTML nothing can display an inline image, so it becomes a regular attachment.
    let is_inline = |attachment: &Attachment| attachment.cid.is_some() && mail.html.is_some();
    let (inline_files, attached_files): (Vec<_>, Vec<_>) =
        decode_attachments(&mail.attachments)?.into_iter().partition(|(attachment, _)| is_inline(attachment));
    let mut content = build_content_part(mail, message_key, inline_files)?;
    if !attached_files.is_empty() {
        let mut mixed = content.append_to(new_multipart("mixed", message_key, 1)?);
        for (attachment, bytes) in attached_files {
            mixed = mixed.singlepart(attachment_part("attachment", attachment, bytes));
        }
        content = MimePart::Multi(mixed);
    }
    let result = match content {
        MimePart::Single(part) => builder.singlepart(part),
        MimePart::Multi(part) => builder.multipart(part),
    };
    result.map_err(|error| MailBuildError::Lettre(error.to_string()))
}

/// Builds the email's body: the text alone, or a `multipart/alternative` with the HTML and other alternatives.
fn build_content_part(
    mail: &EmailMessage,
    message_key: &str,
    inline_files: Vec<(&Attachment, Vec<u8>)>,
) -> Result<MimePart, MailBuildError> {
    let text = text_part("text/plain; charset=utf-8", &mail.text);
    if mail.html.is_none() && mail.alternatives.is_empty() {
        return Ok(MimePart::Single(text));
    }
    // Clients show the last alternative that they support. Some show the last one regardless, so AMP precedes the HTML.
    // Calendar parts go after the HTML, where Outlook recognises them as invitations.
    let (calendars, non_calendars): (Vec<_>, Vec<_>) =
        mail.alternatives.iter().partition(|part| calendar::is_calendar(&part.content_type));
    let mut alternatives_part = new_multipart("alternative", message_key, 2)?.singlepart(text);
    alternatives_part = non_calendars.into_iter().map(alternative_part).fold(alternatives_part, MultiPart::singlepart);
    if let Some(html) = &mail.html {
        alternatives_part = build_html_part(html, message_key, inline_files)?.append_to(alternatives_part);
    }
    Ok(MimePart::Multi(calendars.into_iter().map(alternative_part).fold(alternatives_part, MultiPart::singlepart)))
}

fn build_html_part(
    html: &str,
    message_key: &str,
    inline_files: Vec<(&Attachment, Vec<u8>)>,
) -> Result<MimePart, MailBuildError> {
    let html = MimePart::Single(text_part("text/html; charset=utf-8", html));
    if inline_files.is_empty() {
        return Ok(html);
    }
    let mut related = html.append_to(new_multipart("related; type=\"text/html\"", message_key, 3)?);
    for (attachment, bytes) in inline_files {
        related = related.singlepart(attachment_part("inline", attachment, bytes));
    }
    Ok(MimePart::Multi(related))
}

fn alternative_part(part: &AlternativeBody) -> SinglePart {
    SinglePart::builder()
        .header(PartContentType(header::format_text_media_type(&calendar::alternative_type(part))))
        .body(body::encode_text(&part.text))
}

enum MimePart {
    Single(SinglePart),
    Multi(MultiPart),
}

impl MimePart {
    fn append_to(self, outer: MultiPart) -> MultiPart {
        match self {
            Self::Single(part) => outer.singlepart(part),
            Self::Multi(part) => outer.multipart(part),
        }
    }
}

/// Decodes the attachments and checks their total size against the limit before any is encoded again.
fn decode_attachments(attachments: &[Attachment]) -> Result<Vec<(&Attachment, Vec<u8>)>, MailBuildError> {
    let mut files = Vec::with_capacity(attachments.len());
    let mut total_bytes = 0;
    for (index, attachment) in attachments.iter().enumerate() {
        let bytes = STANDARD.decode(&attachment.base64).map_err(|_| MailValidationError::Attachment {
            index,
            field: "base64",
            reason: "is not standard base64",
        })?;
        total_bytes += bytes.len();
        files.push((attachment, bytes));
    }
    if total_bytes > MAX_ATTACHMENT_BYTES {
        return Err(MailValidationError::AttachmentsTooLarge.into());
    }
    Ok(files)
}

/// Creates a multipart with a deterministic boundary. No content can end its part early: `=_` never occurs in
/// quoted-printable or base64 text, and a plain-text line that begins with `--` is always encoded.
fn new_multipart(subtype: &str, message_key: &str, boundary_number: u8) -> Result<MultiPart, MailBuildError> {
    let media_type = format!("multipart/{subtype}; boundary=\"=_{message_key}_{boundary_number}\"");
    Ok(MultiPart::builder().header(parse_content_type(&media_type)?).build())
}

fn text_part(media_type: &str, text: &str) -> SinglePart {
    SinglePart::builder().header(PartContentType(media_type.to_owned())).body(body::encode_text(text))
}

fn parse_content_type(text: &str) -> Result<ContentType, MailBuildError> {
    ContentType::parse(text).map_err(|_| MailBuildError::Lettre("invalid content type".into()))
}

fn attachment_part(disposition: &'static str, attachment: &Attachment, bytes: Vec<u8>) -> SinglePart {
    let builder = SinglePart::builder()
        .header(PartContentType(header::format_media_type(&calendar::attachment_type(attachment))))
        .header(PartDisposition(header::format_disposition(disposition, &attachment.filename)));
    match &attachment.cid {
        Some(cid) => builder.header(PartContentId(format!("<{cid}>"))),
        None => builder,
    }
    .body(body::encode_binary(bytes))
}

/// Defines a part header that Belfry has already encoded, because lettre's parts only accept typed headers.
macro_rules! part_header {
    ($name:ident, $text:literal) => {
        #[derive(Clone)]
        struct $name(String);

        impl Header for $name {
            fn name() -> HeaderName {
                HeaderName::new_from_ascii_str($text)
            }

            fn parse(encoded: &str) -> Result<Self, Box<dyn std::error::Error + Send + Sync>> {
                Ok(Self(encoded.to_owned()))
            }

            fn display(&self) -> HeaderValue {
                pre_encoded_header(Self::name(), self.0.clone())
            }
        }
    };
}

part_header!(PartContentType, "Content-Type");
part_header!(PartDisposition, "Content-Disposition");
part_header!(PartContentId, "Content-ID");
