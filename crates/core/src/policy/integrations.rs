//! Settings of the inbound integrations: SMTP, Apprise, Alertmanager and Grafana.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use percent_encoding::percent_decode_str;

use crate::message::mail;

/// Maximum destinations per request or target.
pub const MAX_DESTINATIONS: usize = 100;
/// Maximum recipients per email, as in Postfix. Many mail libraries ignore the refusal of only some recipients.
pub const MAX_SMTP_RECIPIENTS: usize = 1_000;

#[derive(Clone, Default)]
pub struct IntegrationSettings {
    pub smtp: SmtpRules,
    /// The class for Apprise requests that name their own destinations.
    pub apprise_class: String,
    /// An identical Apprise request without a key counts as a duplicate for this long.
    pub apprise_dedup_window: Duration,
    /// A repeated alert for a group whose state has not changed counts as a duplicate for this long.
    pub alerts_dedup_window: Duration,
    pub targets: BTreeMap<String, IntegrationTarget>,
}

#[derive(Clone, Default)]
pub struct SmtpRules {
    pub class: String,
    pub require_key: bool,
    /// Whether every copy has the email's own To, Cc, Sender and Message-ID.
    pub keep_headers: bool,
    /// If set, clients must issue STARTTLS before anything else is accepted.
    pub tls: Option<Arc<rustls::ServerConfig>>,
    pub command_timeout: Duration,
    pub message_timeout: Duration,
}

/// A named set of destinations, for callers that can only be given a URL.
#[derive(Clone)]
pub struct IntegrationTarget {
    pub tenant: String,
    pub class: String,
    pub entries: Vec<TaggedDestination>,
}

#[derive(Clone)]
pub struct TaggedDestination {
    pub tags: Vec<String>,
    pub destination: Destination,
}

#[derive(Clone, PartialEq, Eq)]
pub enum Destination {
    Email(String),
    Phone(String),
    /// A stored recipient, reached through the class's channels.
    Recipient(String),
    Chat(String),
    Webhook(String),
}

const UNKNOWN_SCHEME_MESSAGE: &str =
    "must begin with mailto:, sms:, recipient:, chat:, webhook:, slack:// or discord://";

impl TaggedDestination {
    /// Parses a line in Apprise's list format: `tag,tag=url`, or just the URL.
    ///
    /// # Errors
    /// As for [`Destination::parse`].
    pub fn parse(line: &str) -> Result<Vec<Self>, &'static str> {
        let (tags, url) = line.split_once('=').filter(|(tags, _)| !tags.contains(':')).unwrap_or(("", line));
        let tags: Vec<String> = tags.split([',', ' ']).filter(|tag| !tag.is_empty()).map(str::to_owned).collect();
        Ok(Destination::parse(url.trim())?
            .into_iter()
            .map(|destination| Self { tags: tags.clone(), destination })
            .collect())
    }
}

impl Destination {
    /// Parses the destinations that a URL names.
    ///
    /// # Errors
    /// A description of the expected format, which never quotes the URL.
    pub fn parse(url: &str) -> Result<Vec<Self>, &'static str> {
        let (scheme, target) =
            url.split_once(':').filter(|(_, target)| !target.is_empty()).ok_or(UNKNOWN_SCHEME_MESSAGE)?;
        let destination = match (scheme, target.strip_prefix("//")) {
            ("mailto" | "mailtos", Some(target)) => {
                return parse_mailto_recipients(target).iter().map(|text| Self::parse_email(text)).collect();
            }
            ("mailto", None) => Self::parse_email(target)?,
            ("sms", None) => {
                let digits = target.strip_prefix('+').filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
                digits
                    .filter(|text| (7..=15).contains(&text.len()))
                    .ok_or("must be sms:+ followed by 7 to 15 digits")?;
                Self::Phone(target.to_owned())
            }
            ("recipient", None) => Self::Recipient(target.to_owned()),
            ("chat", None) => Self::Chat(target.to_owned()),
            ("webhook", None) => Self::Webhook(target.to_owned()),
            ("slack", Some(target)) => {
                let webhook_path = parse_webhook_path(target, 3)
                    .ok_or("must be slack:// followed by the three tokens of an incoming webhook")?;
                Self::Chat(format!("https://hooks.slack.com/services/{webhook_path}"))
            }
            ("discord", Some(target)) => {
                let webhook_path =
                    parse_webhook_path(target, 2).ok_or("must be discord:// followed by a webhook's id and token")?;
                Self::Chat(format!("https://discord.com/api/webhooks/{webhook_path}"))
            }
            _ => return Err(UNKNOWN_SCHEME_MESSAGE),
        };
        Ok(vec![destination])
    }

    fn parse_email(text: &str) -> Result<Self, &'static str> {
        let is_valid = |(local_part, domain)| mail::is_local_part(local_part) && mail::ascii_domain(domain).is_some();
        let is_valid = text.rsplit_once('@').is_some_and(is_valid);
        is_valid
            .then(|| Self::Email(text.to_owned()))
            .ok_or("must contain an email address, as in mailto:ann@example.com")
    }
}

/// Returns the recipients in `user:password@host/ann@example.com?to=bo@example.com`. Belfry does not use the host or
/// login for sending. As in Apprise, the login and host form the recipient's address if the URL names no other.
fn parse_mailto_recipients(url_body: &str) -> Vec<String> {
    let (location, query) = url_body.split_once('?').unwrap_or((url_body, ""));
    let (authority, path) = location.split_once('/').unwrap_or((location, ""));
    let split_lists = |lists: Vec<&str>| -> Vec<String> {
        let decoded_lists =
            lists.into_iter().map(|list| percent_decode_str(list).decode_utf8_lossy()).collect::<Vec<_>>();
        decoded_lists
            .iter()
            .flat_map(|list| list.split([',', ' ']))
            .filter(|text| !text.is_empty())
            .map(str::to_owned)
            .collect()
    };
    let query_values = |name: &'static str| query.split('&').filter_map(move |pair| pair.strip_prefix(name));
    let mut recipients = split_lists(path.split('/').chain(query_values("to=")).collect());
    if recipients.is_empty() {
        let (login, host) = authority.rsplit_once('@').unwrap_or_default();
        let [user, host] = [login, host].map(|text| percent_decode_str(text.split(':').next().unwrap_or_default()));
        let (user, host) = (user.decode_utf8_lossy(), host.decode_utf8_lossy());
        recipients.push(if user.contains('@') { user.into_owned() } else { format!("{user}@{host}") });
    }
    recipients.extend(split_lists(query_values("cc=").chain(query_values("bcc=")).collect()));
    recipients
}

/// Returns the first `segment_count` path segments of `name@one/two/three?options`.
fn parse_webhook_path(url_body: &str, segment_count: usize) -> Option<String> {
    let path = url_body.split('?').next()?.rsplit('@').next()?;
    let parts: Vec<&str> = path.split('/').take(segment_count).collect();
    let is_token = |part: &&str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    (parts.len() == segment_count && parts.iter().all(is_token)).then(|| parts.join("/"))
}
