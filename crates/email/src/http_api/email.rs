//! One copy of an email, as raw MIME or as the parts that a JSON API takes.

use belfry_core::message::{Address, Attachment, EmailMessage, Mailbox, OutgoingMessage};
use belfry_domain::{Outcome, Reason, ReasonCode};

use crate::address::EmailAddress;
use crate::mime::header::{encode_unstructured, replace_control_chars};
use crate::mime::{self, BuiltMail, MailBuildError, MailSender, MailValidationError};
use crate::receipts::tracking::Tracking;

/// The copy of an email that goes to one recipient.
pub struct ApiEmail<'a> {
    pub outgoing: &'a OutgoingMessage,
    pub mail: &'a EmailMessage,
    /// Matches the provider's events to this delivery. `None` for operator alerts.
    pub tracking: Option<Tracking<'a>>,
    /// The email's From, or the provider's configured sender if the email has none.
    pub from: ApiMailbox,
    /// The recipient of this copy, with the name that the email gives them in To or Cc.
    pub recipient: ApiMailbox,
    pub reply_to: Vec<ApiMailbox>,
    sender: &'a MailSender,
}

/// A validated address and a display name without control characters.
#[derive(Clone)]
pub struct ApiMailbox {
    pub name: Option<String>,
    pub address: EmailAddress,
}

impl ApiMailbox {
    fn new(name: Option<&str>, address: EmailAddress) -> Self {
        let name = name.map(|name| replace_control_chars(name).trim().to_owned());
        Self { name: name.filter(|name| !name.is_empty()), address }
    }

    fn parse(field: &'static str, name: Option<&str>, address: &Address) -> Result<Self, MailValidationError> {
        let address =
            EmailAddress::parse(&address.0).map_err(|reason| MailValidationError::Address { field, reason })?;
        Ok(Self::new(name, address))
    }

    /// Returns the name as a quoted string.
    fn quoted_name(&self) -> Option<String> {
        self.name.as_ref().map(|name| format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\"")))
    }

    /// Formats `Name <address>`. A name with punctuation is quoted, so that it cannot be read as another recipient.
    #[must_use]
    pub fn format(&self) -> String {
        let plain_name = self.name.clone().filter(|name| name.chars().all(|c| c.is_alphanumeric() || c == ' '));
        match plain_name.or_else(|| self.quoted_name()) {
            Some(name) => format!("{name} <{}>", self.address.as_str()),
            None => self.address.as_str().to_owned(),
        }
    }
}

impl<'a> ApiEmail<'a> {
    pub(super) fn new(
        outgoing: &'a OutgoingMessage,
        mail: &'a EmailMessage,
        sender: &'a MailSender,
        tracking: Option<Tracking<'a>>,
    ) -> Result<Self, MailValidationError> {
        mime::validate(mail)?;
        let parse = |field, mailbox: &Mailbox| ApiMailbox::parse(field, mailbox.name.as_deref(), &mailbox.email);
        let from = match &mail.from {
            Some(mailbox) => parse("from", mailbox)?,
            None => ApiMailbox::new(sender.name.as_deref(), sender.address.clone()),
        };
        let listed_recipient =
            mail.to.iter().chain(&mail.cc).find(|mailbox| mailbox.email.0.eq_ignore_ascii_case(&outgoing.address.0));
        let recipient_name = listed_recipient.and_then(|mailbox| mailbox.name.as_deref());
        let recipient = ApiMailbox::parse("address", recipient_name, &outgoing.address)?;
        let reply_to = mail.reply_to.iter().map(|mailbox| parse("reply_to", mailbox)).collect::<Result<_, _>>()?;
        Ok(Self { outgoing, mail, tracking, from, recipient, reply_to, sender })
    }

    /// Builds raw MIME for an API that takes the recipient separately. The tracking mark is a header, and
    /// `provider_headers` replace the email's own headers of the same names.
    ///
    /// # Errors
    /// A permanent refusal if the email cannot be built.
    pub fn to_mime(&self, provider_headers: &[(&str, String)]) -> Result<BuiltMail, Outcome> {
        self.build_mime(self.mail, provider_headers)
    }

    /// Like [`Self::to_mime`], for an API that sends to every address in the headers. The `To` header holds only this
    /// copy's recipient, and there is no `Cc`. The API sets `Sender` itself.
    ///
    /// # Errors
    /// A permanent refusal if the email cannot be built.
    pub fn to_single_recipient_mime(&self, provider_headers: &[(&str, String)]) -> Result<BuiltMail, Outcome> {
        let to = vec![Mailbox { name: self.recipient.name.clone(), email: self.outgoing.address.clone() }];
        if self.mail.to == to && self.mail.cc.is_empty() && self.mail.original_headers.is_none() {
            return self.to_mime(provider_headers);
        }
        let mut mail = EmailMessage { to, cc: Vec::new(), ..self.mail.clone() };
        if let Some(original) = &mut mail.original_headers {
            original.sender = None;
        }
        self.build_mime(&mail, provider_headers)
    }

    fn build_mime(&self, mail: &EmailMessage, provider_headers: &[(&str, String)]) -> Result<BuiltMail, Outcome> {
        let headers: Vec<(&str, String)> =
            provider_headers.iter().cloned().chain(self.tracking.map(Tracking::header)).collect();
        mime::build(mail, self.outgoing, self.sender, None, &headers).map_err(|error| build_failure_outcome(&error))
    }

    /// Returns the fields that the provider is asked to repeat in its events.
    pub fn metadata(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.tracking.into_iter().flat_map(Tracking::metadata)
    }

    /// Returns the Message-ID that the raw MIME form of this email would have.
    #[must_use]
    pub fn message_id(&self) -> String {
        mime::message_id(self.mail, self.outgoing, &self.from.address)
    }

    #[must_use]
    pub fn subject(&self) -> String {
        replace_control_chars(&self.mail.subject)
    }

    /// Returns the plain-text body. It is never empty, because the APIs reject an empty body.
    #[must_use]
    pub fn text(&self) -> &'a str {
        if self.mail.text.is_empty() { "\n" } else { &self.mail.text }
    }

    #[must_use]
    pub fn html(&self) -> Option<&'a str> {
        self.mail.html.as_deref().filter(|html| !html.is_empty())
    }

    /// Returns the Content-ID of an inline image. Returns `None` if the email has no HTML body to display the image,
    /// which then becomes a regular attachment.
    #[must_use]
    pub fn inline_id(&self, attachment: &'a Attachment) -> Option<&'a str> {
        attachment.cid.as_deref().filter(|_| self.html().is_some())
    }

    /// Returns the custom headers, then `provider_headers` and the tracking mark, which replace custom headers of the
    /// same names. Each value is one line of ASCII, because not every API encodes it.
    #[must_use]
    pub fn headers(&self, provider_headers: &[(&'static str, String)]) -> Vec<(&'a str, String)> {
        let added_headers: Vec<(&'a str, String)> = provider_headers
            .iter()
            .cloned()
            .chain(mime::references_header(self.mail))
            .chain(self.tracking.map(Tracking::header))
            .collect();
        let encode = |(name, value): &'a (String, String), is_raw: bool| {
            // Only a raw header may contain encoded words; in any other header, `=?` is literal text.
            let is_verbatim = value.is_ascii() && (is_raw || !value.contains("=?"));
            let value = if is_verbatim { value.clone() } else { encode_unstructured(name, value).replace("\r\n", "") };
            (name.as_str(), replace_control_chars(value.trim()))
        };
        let mut headers: Vec<(&'a str, String)> =
            self.mail.headers.iter().map(|header| encode(header, false)).collect();
        headers.extend(self.mail.raw_headers.iter().map(|header| encode(header, true)));
        headers.retain(|(name, _)| !added_headers.iter().any(|(added_name, _)| added_name.eq_ignore_ascii_case(name)));
        headers.extend(added_headers);
        headers
    }
}

/// Returns the outcome for an email that can never be built.
pub(super) fn build_failure_outcome(error: &MailBuildError) -> Outcome {
    Outcome::Refused { reason: Reason::with_detail(ReasonCode::RenderFailed, error.to_string()) }
}
