//! Decides from a column's name whether it is about consent, and how its cells say so.

use belfry_core::text::column_name::{comparison_key, to_snake_case};
use belfry_domain::ChannelKind;

use super::Consent;

/// A name that is understood is a prefix, a stem and a suffix, as in `Has Opted Out Of Email`.
const PREFIXES: &[&str] = &["", "is", "has", "email", "sms", "marketing", "newsletter", "global", "hsemail"];
const OPT_OUT_STEMS: &[&str] = &[
    "unsubscribed",
    "unsubscribe",
    "unsubscription",
    "unsub",
    "optedout",
    "optout",
    "donotemail",
    "donotcontact",
    "donotmail",
    "dnc",
    "emaildisabled",
    "abgemeldet",
];
const OPT_IN_STEMS: &[&str] = &[
    "subscribed",
    "optedin",
    "optin",
    "acceptsmarketing",
    "acceptsemailmarketing",
    "marketingconsent",
    "consent",
    "gdprconsent",
    "emailpermission",
    "einwilligung",
    "contactable",
    "mailable",
    "emailable",
];
const TIME_SUFFIXES: &[&str] = &["time", "date", "at", "on", "am"];
/// Suffixes that say what the consent is for, alone or after `to`.
const SCOPES: &[&str] = &["", "all", "email", "emails", "sms", "marketing", "newsletter"];
/// Names of columns that hold either a yes or no, or something else, such as a newsletter's title.
const LIKELY_OPT_IN_NAMES: &[&str] = &["newsletter", "marketing", "marketingemails", "emailmarketing"];
pub(super) const STATUS_NAMES: &[&str] = &["status", "emailstatus", "memberstatus", "contactstatus"];
/// A name in which a word starts with one of these can only be about consent.
const CERTAIN_HINTS: &[&str] = &[
    "consent",
    "gdpr",
    "dsgvo",
    "einwilligung",
    "emailpermission",
    "optin",
    "optedin",
    "optout",
    "optedout",
    "subscribed",
    "unsubscri",
    "donotemail",
    "donotmail",
    "donotcontact",
    "donotsend",
    "mailable",
    "emailable",
    "contactable",
    "blocklist",
    "blacklist",
    "suppressed",
];
/// A column with one of these anywhere in its name may be about consent.
const HINTS: &[&str] = &[
    "subscri",
    "unsub",
    "optin",
    "optedin",
    "optout",
    "optedout",
    "consent",
    "newsletter",
    "marketing",
    "donot",
    "mailable",
    "contactable",
    "nomail",
    "noemail",
    "gdpr",
    "dsgvo",
    "emailpermission",
    "complained",
    "hardbounce",
    "blocklist",
    "blacklist",
    "suppressed",
    "bounced",
    "einwilligung",
    "werbung",
];
/// Last words of names such as `Unsubscribe link`, whose columns hold details and not the consent itself.
const DETAIL_WORDS: &[&str] = &[
    "id",
    "uuid",
    "url",
    "link",
    "token",
    "ip",
    "name",
    "title",
    "text",
    "version",
    "source",
    "reason",
    "method",
    "campaign",
    "count",
    "plan",
    "tier",
    "price",
    "time",
    "timestamp",
    "date",
    "at",
    "on",
    "since",
    "until",
    "expires",
    "start",
    "end",
];
/// Words for what a person may agree to apart from email and SMS.
const OTHER_SUBJECTS: &[&str] = &["push", "whatsapp", "call", "calls", "cookie", "cookies", "tracking", "terms"];

/// How the cells of a column state consent, apart from words such as `unsubscribed`, which any column can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// True if the contact has opted out. Exports leave the cell empty otherwise.
    OptOut,
    /// False if the contact has opted out.
    OptIn,
    /// The time at which this happened, if it has.
    EventTime(Consent),
    /// Why the address bounced, if it has.
    BounceReason,
    /// Only words. The name does not say what true and false would mean.
    Status,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ColumnKind {
    pub format: Format,
    /// Whether the name alone shows that the column is about consent. A `Status` may be that of an order.
    pub is_certain: bool,
    /// The only channel that the column is about.
    pub channel: Option<ChannelKind>,
    pub is_marketing_only: bool,
}

impl ColumnKind {
    pub fn from_name(name: &str) -> Option<Self> {
        let key = comparison_key(name);
        let status = Self::status(&key);
        if let Some(format) = certain_format(&key) {
            Some(Self { format, is_certain: true, ..status })
        } else if LIKELY_OPT_IN_NAMES.contains(&key.as_str()) {
            Some(Self { format: Format::OptIn, ..status })
        } else if has_hint(name, &key) {
            Some(Self { is_certain: has_certain_hint(name), ..status })
        } else {
            STATUS_NAMES.contains(&key.as_str()).then_some(status)
        }
    }

    /// Returns the kind of a column that may be about consent, given its name's comparison key.
    pub fn status(key: &str) -> Self {
        let channel = match (key.contains("mail"), key.contains("sms")) {
            (true, false) => Some(ChannelKind::Email),
            (false, true) => Some(ChannelKind::Sms),
            _ => None,
        };
        let is_marketing_only = key.contains("marketing") || key.contains("newsletter");
        Self { format: Format::Status, is_certain: false, channel, is_marketing_only }
    }
}

fn certain_format(key: &str) -> Option<Format> {
    if key == "cleantime" {
        Some(Format::EventTime(Consent::Bounced))
    } else if key.ends_with("hardbouncereason") {
        Some(Format::BounceReason)
    } else if matches_pattern(key, OPT_OUT_STEMS, |suffix| TIME_SUFFIXES.contains(&suffix)) {
        Some(Format::EventTime(Consent::Unsubscribed))
    } else if matches_pattern(key, OPT_OUT_STEMS, |suffix| {
        is_scope(suffix) || suffix.starts_with("from") || suffix.starts_with("of")
    }) {
        Some(Format::OptOut)
    } else {
        matches_pattern(key, OPT_IN_STEMS, is_scope).then_some(Format::OptIn)
    }
}

/// Whether `key` consists of one of [`PREFIXES`], one of `stems` and a valid suffix.
fn matches_pattern(key: &str, stems: &[&str], is_valid_suffix: impl Fn(&str) -> bool) -> bool {
    let mut unprefixed_keys = PREFIXES.iter().filter_map(|prefix| key.strip_prefix(*prefix));
    unprefixed_keys.any(|rest| stems.iter().any(|stem| rest.strip_prefix(*stem).is_some_and(&is_valid_suffix)))
}

fn is_scope(suffix: &str) -> bool {
    SCOPES.contains(&suffix.strip_prefix("to").unwrap_or(suffix))
}

fn has_certain_hint(name: &str) -> bool {
    let name = to_snake_case(name);
    let words = Vec::from_iter(name.split('_'));
    let mut endings = (0..words.len()).map(|start| words[start..].concat());
    endings.any(|ending| CERTAIN_HINTS.iter().any(|hint| ending.starts_with(hint)))
}

fn has_hint(name: &str, key: &str) -> bool {
    // These columns hold the person, as an id, a name or an address.
    if matches!(key, "subscriber" | "subscriberid" | "subscriberemail") || !HINTS.iter().any(|hint| key.contains(hint))
    {
        return false;
    }
    let name = to_snake_case(name);
    let is_detail = name.rsplit('_').next().is_some_and(|word| DETAIL_WORDS.contains(&word));
    !is_detail && !name.split('_').any(|word| OTHER_SUBJECTS.contains(&word))
}
