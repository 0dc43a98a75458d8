//! Decides from a column's name whether it is about consent, and how its cells say so. One word can reverse a name, as
//! in `Wants fewer emails`, so yes and no have a meaning only if every word is known. Other words only raise a question.

use belfry_core::text::column_name::{comparison_key, to_snake_case};
use belfry_domain::ChannelKind;

use super::Consent;
use super::vocabulary::{
    CONTACT, DETAILS, FACTS, FILLERS, FORMER, GONE, MARKETING, MESSAGES, OTHER_SUBJECTS, PERMISSIONS, REFUSALS,
    TAG_COLUMNS, Words,
};

/// A name that is understood is a prefix, a stem and a suffix, as in `Has Opted Out Of Email`.
const PREFIXES: &[&str] = &["", "is", "has", "email", "sms", "marketing", "newsletter", "global", "hsemail"];
const OPT_OUT_STEMS: Words = Words(
    "unsubscribed unsubscribe unsubscription unsub optedout optout donotemail donotcontact emaildisabled abgemeldet \
     werbewiderspruch werbesperre avregistrerad uitgeschreven désinscrit désinscription désabonné désabonnement",
);
const OPT_IN_STEMS: Words = Words(
    "subscribed optedin optin acceptsmarketing acceptsemailmarketing marketingconsent consent gdprconsent \
     emailpermission einwilligung werbeeinwilligung contactable mailable emailable",
);
const TIME_SUFFIXES: Words = Words("time date at on am le op");
/// As in `Date unsubscribed` and `Date de désinscription`.
const TIME_PREFIXES: Words = Words("date dateof datede");
/// Suffixes that say what the consent is for, alone or after a preposition.
const SCOPES: &[&str] = &["", "email", "emails", "sms", "marketing", "newsletter"];
/// Names of columns that hold either a yes or no, or something else, such as a newsletter's title.
const LIKELY_OPT_IN_NAMES: Words = Words("newsletter marketing marketingemails emailmarketing");
pub(super) const STATUS_NAMES: Words = Words("status emailstatus memberstatus contactstatus liststatus mailingstatus");
/// A name in which a word starts with one of these can only be about consent.
const CERTAIN_HINTS: Words = Words(
    "consent gdpr dsgvo einwilligung emailpermission optin optedin optout optedout subscribed unsubscri donotemail \
     donotmail donotcontact donotsend dnc mailable emailable contactable blocklist blacklist suppressed",
);
/// A column with one of these or of [`CERTAIN_HINTS`] anywhere in its name may be about consent.
const HINTS: Words =
    Words("subscri unsub newsletter marketing donot nomail noemail complained hardbounce bounced werbung");

/// The last letter of an abbreviation: do not disturb, email, mail or text.
const DO_NOT_VERBS: Words = Words("d e m t");
/// Words for the row's own person, as in `Donor deceased`.
const PERSON: Words = Words("contact customer client member donor constituent patient person status");

/// How the cells of a column state consent, apart from words such as `unsubscribed`, which any column can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// True if the contact has opted out. Exports leave the cell empty otherwise.
    OptOut,
    /// False if the contact has opted out.
    OptIn,
    /// The time at which this happened, if it has.
    EventTime(Consent),
    /// Whether this has happened.
    EventFlag(Consent),
    /// Why the address bounced, if it has.
    BounceReason,
    /// Only words. The name does not say what true and false would mean.
    Status,
    /// The name has a permission or refusal, but is not understood. One yes or no shows that it is about consent.
    UnclearWish,
    /// The name mentions messages, as in `Emails paused`. It is about consent if every value is a yes or no.
    UnclearFlag,
    /// The name says nothing of messages, but marks people to leave out, as `Deceased` does. A no is neutral.
    Exclusion,
    /// Several values in one cell.
    Tags,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ColumnKind {
    pub format: Format,
    /// Whether the name alone shows that the column is about consent. A `Status` may be that of an order.
    pub is_certain: bool,
    /// Whether the column counts only if its values show that it should.
    pub needs_evidence: bool,
    /// The only channel that the column is about.
    pub channel: Option<ChannelKind>,
    pub is_marketing_only: bool,
}

impl ColumnKind {
    /// Returns `None` for a column such as `Cookie consent`, whose opt-outs are not from messages.
    pub fn from_name(name: &str) -> Option<Self> {
        let key = comparison_key(name);
        let words = NameWords::new(name);
        let status = Self::status(name);
        if let Some(format) = certain_format(&key) {
            return Some(Self { format, is_certain: true, ..status });
        }
        let names_channel = ["email", "sms", "text", "whatsapp", "newsletter"].iter().any(|word| key.contains(word));
        // `Marketing calls` are one subject, but `Calls and marketing` are two.
        let has_second_subject = (words.contains("and") || words.contains("or")) && words.flag_format().is_some();
        if words.has(OTHER_SUBJECTS) && !has_second_subject && (!names_channel || key.contains("tracking")) {
            return None;
        }
        let is_certain = words.has_certain_hint();
        let flag_format = words.flag_format();
        if let Some(format @ (Format::OptIn | Format::OptOut | Format::UnclearWish)) = flag_format {
            Some(Self { format, is_certain, ..status })
        } else if LIKELY_OPT_IN_NAMES.contains(&key) {
            Some(Self { format: Format::OptIn, ..status })
        } else if (is_certain || has_hint(&key) && (!words.has(FACTS) || key.ends_with("state"))) && !words.is_detail()
        {
            // A subscription may be a paid plan.
            let format = if is_certain || key.contains("subscription") { Format::Status } else { Format::UnclearFlag };
            Some(Self { is_certain, format: flag_format.unwrap_or(format), ..status })
        } else if STATUS_NAMES.contains(&key) {
            Some(status)
        } else {
            let other_format = if words.is_exclusion() { Format::Exclusion } else { Format::Status };
            let format = if words.has(TAG_COLUMNS) { Format::Tags } else { flag_format.unwrap_or(other_format) };
            (!words.has(FORMER) && !key.is_empty()).then_some(Self { format, needs_evidence: true, ..status })
        }
    }

    /// Returns the kind of a column that may be about consent.
    pub fn status(name: &str) -> Self {
        let key = comparison_key(name);
        let words = NameWords::new(name);
        let is_text =
            words.flag_format().is_some() && words.0.iter().any(|word| word.starts_with("text") || word == "txt");
        let channel = match (key.contains("mail"), key.contains("sms") || is_text, key.contains("whatsapp")) {
            (true, false, false) => Some(ChannelKind::Email),
            (false, true, false) => Some(ChannelKind::Sms),
            (false, false, true) => Some(ChannelKind::WhatsApp),
            _ => None,
        };
        let is_marketing_only = key.contains("marketing") || key.contains("newsletter") || words.has(MARKETING);
        Self { format: Format::Status, is_certain: false, needs_evidence: false, channel, is_marketing_only }
    }
}

/// The words of a column's name, in lower case.
struct NameWords(Vec<String>);

impl NameWords {
    fn new(name: &str) -> Self {
        // Capitals do not show where these words end, as in `AllowSMSOffers`.
        let mut name = to_snake_case(&name.replace("SMS", " sms ").replace("OKTo", "ok to"));
        for phrase in ["opt_in", "opted_in", "opt_out", "opted_out", "whats_app", "sign_up"] {
            name = name.replace(phrase, &phrase.replace('_', ""));
        }
        name = format!("_{name}_").replace("n_t_", "_not_").replace("_yes_no_", "_flag_").replace("_e_mail", "_email");
        // `No` means "number" in `No of emails` and `Contact No`.
        name = name.replace("_no_of_", "_count_of_").replace("_from_us_", "_");
        name = name.strip_suffix("_no_").map_or_else(|| name.clone(), |start| format!("{start}_count"));
        Self(name.trim_matches('_').split('_').map(str::to_owned).collect())
    }

    fn contains(&self, word: &str) -> bool {
        self.0.iter().any(|own| own == word)
    }

    fn has(&self, words: Words) -> bool {
        self.0.iter().any(|word| words.contains(word))
    }

    fn is_detail(&self) -> bool {
        // In `Opt out of campaign`, the last word is an object.
        !self.contains("of") && !self.contains("from") && self.0.last().is_some_and(|word| DETAILS.contains(word))
    }

    /// Whether the name only says that the person is gone, or shortens a "do not", as `DNE` does. `Spouse deceased` is
    /// about someone else.
    fn is_exclusion(&self) -> bool {
        let marks =
            |word: &str| GONE.contains(word) || word.strip_prefix("dn").is_some_and(|verb| DO_NOT_VERBS.contains(verb));
        let is_filler = |word: &str| FILLERS.contains(word) || TIME_SUFFIXES.contains(word) || PERSON.contains(word);
        let rest = String::from_iter(self.0.iter().map(String::as_str).filter(|word| !is_filler(word)));
        marks(&rest) || marks(&self.0.concat())
    }

    fn has_certain_hint(&self) -> bool {
        let mut endings = (0..self.0.len()).map(|start| self.0[start..].concat());
        // German joins the subject to the word for consent.
        endings.any(|rest| rest.ends_with("einwilligung") || CERTAIN_HINTS.iter().any(|hint| rest.starts_with(hint)))
    }

    /// Returns what yes and no would mean, if the name is about messages.
    fn flag_format(&self) -> Option<Format> {
        let has_permission = self.has(PERMISSIONS);
        let refusal_count = self.0.iter().filter(|word| REFUSALS.contains(word)).count();
        let is_wish = has_permission || refusal_count > 0;
        let names_messages = self.has(MESSAGES) || self.has(MARKETING);
        // Plain `mail` may be on paper, so it is no known word.
        let may_name_messages = names_messages
            || self.0.iter().any(|word| word.trim_end_matches('s').ends_with("mail"))
            || (is_wish && (self.has(CONTACT) || has_hint(&self.0.concat())));
        // `OK to text` is a wish, while `Consent text` is a detail.
        let is_verb = matches!(&self.0[..], [.., before, last] if last == "text" && is_wish && !has_hint(before));
        let is_fact = self.has(FACTS) || matches!(&self.0[..], [first, _] if first == "has");
        if !may_name_messages || (is_fact && !is_wish) {
            // A request such as `Take me off the list` or `Stop` leaves out what it is about.
            let is_request = self.contains("me") || refusal_count == self.0.len();
            let is_about_a_list = self.contains("list") && self.contains("from");
            return (is_request || is_about_a_list).then_some(Format::UnclearFlag);
        } else if self.is_detail() && !is_verb {
            // A form's question can end in any word.
            return (self.0.len() > 4).then_some(Format::UnclearFlag);
        }
        let known_words = [MESSAGES, MARKETING, CONTACT, PERMISSIONS, REFUSALS, FILLERS];
        // `Not contacted` has only known words, but states a fact.
        let is_understood = self.0.iter().all(|word| known_words.iter().any(|known| known.contains(word)))
            && (names_messages || self.contains("contact") || (has_permission && self.has(CONTACT)));
        let is_opt_in = has_permission || (self.has(MESSAGES) && self.has(MARKETING));
        Some(match refusal_count {
            // `Keep me from marketing` is no permission, and `Can unsubscribe from email` no refusal.
            0 if is_understood && is_opt_in && !self.contains("from") => Format::OptIn,
            1 if is_understood && (!has_permission || self.contains("not")) => Format::OptOut,
            _ if is_wish => Format::UnclearWish,
            _ => Format::UnclearFlag,
        })
    }
}

fn certain_format(key: &str) -> Option<Format> {
    if key == "cleantime" {
        Some(Format::EventTime(Consent::Bounced))
    } else if key == "hashardbounced" {
        Some(Format::EventFlag(Consent::Bounced))
    } else if key == "markedemailasspam" {
        Some(Format::EventFlag(Consent::Complained))
    } else if key.ends_with("hardbouncereason") {
        Some(Format::BounceReason)
    } else if matches_pattern(key, OPT_OUT_STEMS, |suffix| TIME_SUFFIXES.contains(suffix))
        || TIME_PREFIXES.iter().filter_map(|prefix| key.strip_prefix(prefix)).any(|stem| OPT_OUT_STEMS.contains(stem))
    {
        Some(Format::EventTime(Consent::Unsubscribed))
    } else if matches_pattern(key, OPT_OUT_STEMS, |suffix| is_scope(suffix, &["to", "from", "of"])) {
        Some(Format::OptOut)
    } else {
        matches_pattern(key, OPT_IN_STEMS, |suffix| is_scope(suffix, &["to"])).then_some(Format::OptIn)
    }
}

/// Whether `key` consists of one of [`PREFIXES`], one of `stems` and a valid suffix.
fn matches_pattern(key: &str, stems: Words, is_valid_suffix: impl Fn(&str) -> bool) -> bool {
    let mut unprefixed_keys = PREFIXES.iter().filter_map(|prefix| key.strip_prefix(*prefix));
    unprefixed_keys.any(|rest| stems.iter().any(|stem| rest.strip_prefix(stem).is_some_and(&is_valid_suffix)))
}

fn is_scope(suffix: &str, prepositions: &[&str]) -> bool {
    let scope = prepositions.iter().find_map(|word| suffix.strip_prefix(word)).unwrap_or(suffix);
    SCOPES.contains(&scope.strip_prefix("all").unwrap_or(scope))
}

fn has_hint(key: &str) -> bool {
    // These columns hold the person, as an id, a name or an address.
    !matches!(key, "subscriber" | "subscriberid" | "subscriberemail")
        && HINTS.iter().chain(CERTAIN_HINTS.iter()).any(|hint| key.contains(hint))
}
