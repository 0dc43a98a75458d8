//! Parses the human-readable text of a bounce (the notice). This text is the only evidence in a bounce without a
//! machine-readable report part. No I/O.

use belfry_core::message::Address;
use belfry_core::ports::mail_receipts::RecipientStatus;

use super::diagnostic::{FailureCause, diagnose};
use super::header_block::HeaderBlock;
use super::phrases::{Phrases, Words};
use super::status::{BounceVerdict, classify_bounce, failure_codes, is_mailbox_code};

/// Maximum bytes read from a notice.
const MAX_NOTICE_BYTES: usize = 16 * 1024;

/// Headers that only the returned copy of the email has. `From`, `To` and `Date` also occur in notices.
const ORIGINAL_EMAIL_HEADERS: [&str; 7] =
    ["received", "x-received", "return-path", "dkim-signature", "message-id", "mime-version", "x-belfry-mark"];
/// Words that introduce an address which is not the failed recipient's.
const NON_RECIPIENT_LABELS: [&str; 4] = ["from", "sender", "contact", "cc"];
/// Headers that only vacation responders set. `Auto-Submitted` is not listed, because bounces have it too.
const AUTO_REPLY_HEADERS: [&str; 2] = ["x-autoreply", "x-autorespond"];

/// Phrases in the line that introduces a quoted email.
static QUOTE_MARKER: Phrases = Phrases::new(&[
    "^(?:the )?(?:original|returned|unsent|undelivered|forwarded) (?:message|mail)(?: headers?)?(?: (?:is as )?follows)?$",
    "^(?:this|below|below this line|included|attached|enclosed) is a copy of",
    "^begin forwarded message|^message headers? follows?|^content type (?:message|text) rfc822",
]);

static MAIL_SYSTEM_SENDER: Phrases = Phrases::new(&[
    "mail(?:er)? ?daemon",
    "mail deliver(?:y)? (?:sub)?(?:system|service)",
    "microsoftexchange[0-9a-f]+",
]);

/// Senders that may be a mail system or a person.
static ADMINISTRATOR_SENDER: Phrases = Phrases::new(&["postmaster", "(?:system|mail) administrator"]);

static NO_REPLY_SENDER: Phrases = Phrases::new(&["(?:no|do ?not) ?reply"]);

static LIST_MANAGER_SENDER: Phrases = Phrases::new(&["admin|owner|request|bounces|majordomo|listserv"]);
static LIST_REFUSAL: Phrases =
    Phrases::new(&["not (?:a member of|subscribed to|allowed to post to) (?:this|the) mailing list"]);

// The subject phrases are anchored, because the original's subject often follows and can say anything.
static REPLY_SUBJECT: Phrases =
    Phrases::new(&["^(?:re|fwd?|aw|wg|sv|tr)", "^(?:auto(?:matic|mated)? ?(?:reply|response)|out of (?:the )?office)"]);

static FAILURE_SUBJECT: Phrases = Phrases::new(&[
    "^(?:undeliver(?:able|ed)|returned (?:e ?)?mail|failure notice|non ?delivery|mail (?:system )?(?:error|fail[a-z]+))",
    "^(?:(?:e ?)?mail |message )?delivery (?:has )?(?:fail[a-z]+|error|status notification fail[a-z]+)",
]);

static NOT_FINAL_SUBJECT: Phrases = Phrases::new(&[
    "^(?:warning|delayed|delivered|relayed|successful|return receipt)",
    "^(?:(?:e ?)?mail |message )?delivery (?:status notification )?(?:delay[a-z]*|warning|success[a-z]*|relay[a-z]*)",
]);

static FAILURE_TEXT: Phrases = Phrases::new(&[
    "(?:not|cannot|t|unable to|t able to|failed to) (?:be )?(?:deliver(?:ed)?|reach(?:ed)?)|undeliverable",
    "(?:error|trouble|problem) (?:[a-z]+ ){0,5}deliver(?:ing)?|delivery (?:[a-z]+ ){0,5}(?:fail[a-z]+|errors?|problems?)",
    "permanent(?:ly)? (?:[a-z]+ )?(?:errors?|fail[a-z]+)|failed permanently|action failed|rejected|aborted|giv(?:en|ing) up",
]);

/// Phrases which say that the mail system is still trying or has succeeded.
static NOT_FINAL_TEXT: Phrases = Phrases::new(&[
    "warning (?:message )?only|only a (?:warning|temporary)|(?:do not|don t|no) need to re ?send",
    "not yet been delivered|(?:not|t) been delivered yet|(?:is|been) delayed|still (?:undelivered|being retried)",
    "will (?:be retried|retry|continue|keep (?:on )?trying)",
    "action (?:delayed|delivered|relayed|expanded)|(?:was|been) successfully (?:delivered|relayed)",
]);

static FORWARDED_TEXT: Phrases = Phrases::new(&["(?:generated|expanded) from"]);
static MAIL_COMMAND: Phrases = Phrases::new(&["(?:after|reply to) (?:pipelined )?mail from"]);
static RCPT_COMMAND: Phrases =
    Phrases::new(&["rcpt (?:to|command|host)|(?:after|for|to) rcpt", "no valid recipients|does not like recipient"]);
static DATA_COMMAND: Phrases = Phrases::new(&["(?:end of|after|final|reply to|like our|command) data"]);

static REPLY_CODE: Phrases = Phrases::new(&["[45][0-5][0-9]"]);
/// Words of a paragraph that lists what might have happened.
static SPECULATION: Phrases = Phrases::new(&["may|might|possibl[ey]|perhaps|common|reasons|causes"]);

/// The text that a mail system wrote itself, without anything that it quotes from the returned email.
pub(super) struct Notice<'a> {
    origin: NoticeOrigin<'a>,
    text: String,
    /// The recipients that the notice lists, each with the lines about it.
    recipient_entries: Vec<(&'a str, String)>,
}

/// What an email's headers and structure say about its origin.
pub(super) struct NoticeOrigin<'a> {
    pub headers: &'a HeaderBlock,
    /// The decoded subject.
    pub subject: &'a str,
    pub has_attached_email: bool,
}

impl<'a> Notice<'a> {
    pub fn new(body: &'a str, origin: NoticeOrigin<'a>) -> Self {
        let lines = body[..body.floor_char_boundary(MAX_NOTICE_BYTES)].lines();
        let lines: Vec<&str> =
            lines.take_while(|line| !starts_quoted_email(line)).filter(|line| !is_quotation(line)).collect();
        let text = lines.join("\n");
        let mut entries = split_by_recipient(&lines, &origin);
        match entries.as_mut_slice() {
            [] => entries = split_transcript(&lines, &origin),
            // With a single recipient, use the whole text, because the reason can precede the address.
            [(_, entry_text)] => entry_text.clone_from(&text),
            _ => {}
        }
        Self { origin, text, recipient_entries: entries }
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the lines about one of several recipients.
    pub fn text_about(&self, recipient: &str) -> &str {
        let entry = self.recipient_entries.iter().find(|(address, _)| address.eq_ignore_ascii_case(recipient));
        entry.map_or("", |(_, text)| text.as_str())
    }

    /// Returns a bounce for each failed recipient. Empty unless a mail system reports a final failure.
    pub fn bounces(&self) -> Vec<RecipientStatus> {
        let is_bounce = (self.origin.is_mail_system() && self.is_final_failure()) || self.is_list_refusal();
        if !is_bounce {
            return Vec::new();
        }
        if self.recipient_entries.is_empty() {
            return vec![bounce_status(
                self.mentioned_recipient().or_else(|| self.origin.failed_recipient()),
                &self.text,
            )];
        }
        self.recipient_entries.iter().map(|(address, text)| bounce_status(Some(*address), text)).collect()
    }

    fn is_final_failure(&self) -> bool {
        let (subject, words) = (Words::from_text(self.origin.subject), Words::from_prose(&self.text));
        let is_failure = self.origin.failed_recipient().is_some()
            || FAILURE_SUBJECT.occur_in(&subject)
            || FAILURE_TEXT.occur_in(&words)
            || failure_codes(&self.text).iter().any(|code| code.class == 5);
        is_failure && !NOT_FINAL_SUBJECT.occur_in(&subject) && !NOT_FINAL_TEXT.occur_in(&words)
    }

    /// Whether a mailing list's software refused the email.
    fn is_list_refusal(&self) -> bool {
        LIST_MANAGER_SENDER.occur_in(&Words::from_text(self.origin.headers.get("from")))
            && !self.origin.is_reply()
            && LIST_REFUSAL.occur_in(&Words::from_prose(&self.text))
    }

    /// Returns the first address within a sentence that can be the failed recipient's.
    fn mentioned_recipient(&self) -> Option<&str> {
        let is_non_recipient_label =
            |word: &str| NON_RECIPIENT_LABELS.iter().any(|label| label.eq_ignore_ascii_case(word));
        std::iter::once("")
            .chain(tokens(&self.text))
            .zip(tokens(&self.text))
            .find(|(label, token)| !is_non_recipient_label(label) && self.origin.could_be_recipient(token))
            .map(|(_, token)| token)
    }
}

fn bounce_status(recipient: Option<&str>, text: &str) -> RecipientStatus {
    let text = relevant_text(text, recipient, &[text]);
    let status = classify_bounce(verdict_from_text(&text), &[&text]);
    RecipientStatus { recipient: recipient.map(|address| Address(address.to_owned())), status }
}

/// Returns the part of a notice that can decide a bounce. If `reports` have a status code for a missing mailbox, only
/// the paragraphs about this failure can contradict it, and not a footer or general advice.
pub(super) fn relevant_text(text: &str, recipient: Option<&str>, reports: &[&str]) -> String {
    if !reports.iter().any(|report| failure_codes(report).iter().any(is_mailbox_code)) {
        return text.to_owned();
    }
    let lines: Vec<&str> = text.lines().collect();
    let paragraphs = lines.split(|line| !line.contains(char::is_alphanumeric)).filter(|lines| !lines.is_empty());
    let mut relevant = String::new();
    let mut is_introduced = false;
    for paragraph in paragraphs.map(|lines| lines.join("\n")) {
        let is_relevant = is_introduced || describes_failure(&paragraph, recipient);
        if is_relevant {
            relevant.extend([paragraph.as_str(), "\n"]);
        }
        let words = Words::from_prose(&paragraph);
        is_introduced = paragraph.trim_end().ends_with(':') && !SPECULATION.occur_in(&words);
    }
    relevant
}

/// Whether a paragraph names the recipient, quotes a server, or states that the mailbox is full.
fn describes_failure(paragraph: &str, recipient: Option<&str>) -> bool {
    let words = Words::from_prose(paragraph);
    recipient.is_some_and(|recipient| tokens(paragraph).any(|token| token.eq_ignore_ascii_case(recipient)))
        || !failure_codes(paragraph).is_empty()
        || [&REPLY_CODE, &MAIL_COMMAND, &RCPT_COMMAND, &DATA_COMMAND, &FORWARDED_TEXT]
            .into_iter()
            .any(|phrases| phrases.occur_in(&words))
        || diagnose(paragraph) == Some(FailureCause::MailboxFull) && !SPECULATION.occur_in(&words)
}

/// Splits the lines into one entry per recipient. An entry starts at a line that begins with an address. All such lines
/// must have the same indentation, so that an address in a wrapped sentence does not start an entry. Entries for the
/// same address are merged, because a notice in two languages lists each address twice.
fn split_by_recipient<'a>(lines: &[&'a str], origin: &NoticeOrigin<'_>) -> Vec<(&'a str, String)> {
    let mut entries: Vec<(&str, String)> = Vec::new();
    let (mut current_entry_index, mut list_indent) = (None, None);
    for &line in lines {
        let indent = line.len() - line.trim_start().len();
        if let Some(address) = tokens(line).next().filter(|token| origin.could_be_recipient(token))
            && *list_indent.get_or_insert(indent) == indent
        {
            current_entry_index =
                entries.iter().position(|(listed_address, _)| listed_address.eq_ignore_ascii_case(address));
            if current_entry_index.is_none() {
                current_entry_index = Some(entries.len());
                entries.push((address, String::new()));
            }
        }
        if let Some(index) = current_entry_index {
            entries[index].1.extend([line, "\n"]);
        }
    }
    entries
}

/// Splits a Sendmail transcript, in which a line such as `550 <ann@example.com>... User unknown` ends the dialogue
/// about each recipient.
fn split_transcript<'a>(lines: &[&'a str], origin: &NoticeOrigin<'_>) -> Vec<(&'a str, String)> {
    let (mut entries, mut dialogue) = (Vec::new(), String::new());
    for &line in lines {
        dialogue.extend([line, "\n"]);
        if let Some((reply_prefix, _)) = line.split_once("... ").filter(|_| line.starts_with('5'))
            && let Some(address) = tokens(reply_prefix).last().filter(|token| origin.could_be_recipient(token))
        {
            entries.push((address, std::mem::take(&mut dialogue)));
        }
    }
    entries
}

impl NoticeOrigin<'_> {
    /// Whether a mail system wrote the email, and not a person or a vacation responder. An empty return path is not
    /// enough evidence, because responders use it too.
    pub fn is_mail_system(&self) -> bool {
        if self.is_reply() {
            return false;
        }
        let (from, return_path) = (Words::from_text(self.headers.get("from")), self.headers.get("return-path"));
        let has_null_sender = return_path == "<>" || MAIL_SYSTEM_SENDER.occur_in(&Words::from_text(return_path));
        let has_failure_subject = FAILURE_SUBJECT.occur_in(&Words::from_text(self.subject));
        MAIL_SYSTEM_SENDER.occur_in(&from)
            || self.failed_recipient().is_some()
            || (has_null_sender && has_failure_subject)
            || (ADMINISTRATOR_SENDER.occur_in(&from)
                && (has_null_sender || has_failure_subject || self.has_attached_email))
            || (NO_REPLY_SENDER.occur_in(&from) && self.has_attached_email)
    }

    /// Whether the email is marked as a reply, a forward or a vacation response.
    fn is_reply(&self) -> bool {
        REPLY_SUBJECT.occur_in(&Words::from_text(self.subject))
            || AUTO_REPLY_HEADERS.iter().any(|name| !self.headers.get(name).is_empty())
    }

    /// Returns the first address in `X-Failed-Recipients`, which Exim and Gmail set.
    fn failed_recipient(&self) -> Option<&str> {
        tokens(self.headers.get("x-failed-recipients")).next()
    }

    /// Whether `token` is an email address that is in neither the From nor the To header of the notice itself.
    fn could_be_recipient(&self, token: &str) -> bool {
        let is_in_header =
            |name| tokens(self.headers.get(name)).any(|header_token| header_token.eq_ignore_ascii_case(token));
        token.split_once('@').is_some_and(|(local, domain)| !local.is_empty() && domain.contains('.'))
            && !is_in_header("from")
            && !is_in_header("to")
    }
}

/// Infers from a notice's text at which stage, or why, the delivery failed.
pub(super) fn verdict_from_text(text: &str) -> BounceVerdict {
    let words = Words::from_prose(text);
    if MAIL_COMMAND.occur_in(&words) {
        // The server refused MAIL FROM before it saw the recipient, so any "unknown user" refers to the sender.
        BounceVerdict::Blocked
    } else if diagnose(text) == Some(FailureCause::MailboxFull) {
        // A full mailbox must exist, so this overrides even a diagnostic that reports a missing mailbox.
        BounceVerdict::Soft
    } else if FORWARDED_TEXT.occur_in(&words) {
        BounceVerdict::Forwarded
    } else if DATA_COMMAND.occur_in(&words) {
        BounceVerdict::RefusedAtData
    } else if RCPT_COMMAND.occur_in(&words) {
        BounceVerdict::RefusedAtRcpt
    } else {
        BounceVerdict::Unspecified
    }
}

/// Splits a line into words and addresses, without the punctuation around them.
fn tokens(line: &str) -> impl Iterator<Item = &str> {
    line.split(|character: char| character.is_whitespace() || "<>()[]\":;,".contains(character))
        .map(|token| token.trim_matches(['.', '\'', '*']))
        .filter(|token| token.chars().any(char::is_alphanumeric))
}

fn starts_quoted_email(line: &str) -> bool {
    let header_name = line.split_once(':').map(|(name, _)| name.trim_start());
    header_name.is_some_and(|name| ORIGINAL_EMAIL_HEADERS.iter().any(|header| header.eq_ignore_ascii_case(name)))
        || QUOTE_MARKER.occur_in(&Words::from_text(line))
}

/// Whether a line repeats the original's subject or is quoted with `>`. In a transcript, `>>>` marks a command.
fn is_quotation(line: &str) -> bool {
    let line = line.trim_start();
    (line.starts_with('>') && !line.starts_with(">>> ")) || line.to_ascii_lowercase().contains("subject:")
}
