//! Turns the rows of an import file into requests, one per address.

use belfry_api::broadcasts::view::ConsentValueView;
use belfry_core::ports::suppressions::supports_suppression;
use belfry_directory::suppressions::MAX_NOTE_CHARS;
use belfry_domain::ChannelKind;
use belfry_domain::channel::AddressKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_imports::opt_outs::MARKETING;
use belfry_request::address;
use belfry_tables::values::time::{self, CellTime};
use belfry_tables::values::{email, first_of_several_addresses, phone, words};
use belfry_tables::{ConsentSurvey, EMAIL_SYNONYMS, Field, Header, Options, PHONE_SYNONYMS, Row, Schema};
use jiff::Timestamp;
use jiff::tz::Offset;
use serde_json::{Value, json};

use super::kinds::{self, EventColumn};
use super::screening::{RowScreener, STATUS_LABEL, Verdict};

pub static SCHEMA: Schema = Schema {
    fields: &[
        Field { name: "address", synonyms: &["recipient", "recipientaddress", "emailrecipient"], marks_header: true },
        Field { name: "email", synonyms: EMAIL_SYNONYMS, marks_header: true },
        Field { name: "phone", synonyms: PHONE_SYNONYMS, marks_header: true },
        Field { name: "channel", synonyms: &[], marks_header: false },
        Field {
            name: "kind",
            synonyms: &["suppressionreason", "suppressiontype", "type", "event"],
            marks_header: false,
        },
        Field { name: "reason", synonyms: &["error", "bouncereason", "unsubreason", "grund"], marks_header: false },
        Field { name: "category", synonyms: &[], marks_header: false },
        Field { name: "restore_token", synonyms: &[], marks_header: false },
        // Not `brand`: a contact list's own column of that name must not narrow its opt-outs.
        Field { name: "only_brand", synonyms: &[], marks_header: false },
        Field {
            name: "until",
            synonyms: &["expires", "expiresat", "expiry", "validuntil", "gültigbis", "gueltigbis", "gesperrtbis"],
            marks_header: false,
        },
        Field {
            name: "note",
            synonyms: &["notes", "comment", "description", "bemerkung", "kommentar", "notiz"],
            marks_header: false,
        },
    ],
    bare_list_field: Some("address"),
    keeps_other_columns: false,
    json_envelopes: &["SuppressedDestinationSummaries", "Suppressions", "items", "results", "data"],
    // Generous, because a note may be a whole bounce message.
    max_row_bytes: 4 * 1024 * 1024,
};

const UNKNOWN_KIND_WARNING: &str = "is not a known kind, so the default was used";
const INVALID_UNTIL_WARNING: &str = "is not a date, so the address is suppressed without an end";
const AMBIGUOUS_UNTIL_WARNING: &str =
    "has a day and month that could be swapped, so the address is suppressed without an end; use --date-order";

/// The suppression to create for one row.
#[derive(Debug, PartialEq, Eq)]
pub struct SuppressionRequest {
    pub channel: ChannelKind,
    pub address: String,
    pub kind: SuppressionKind,
    /// Whether `kind` is `manual` only because nothing names or implies a kind, and no category limits it.
    pub has_default_kind: bool,
    /// Whether the row or `--kind` names a cause that holds whatever the contact's consent is.
    pub has_stated_cause: bool,
    pub category: Option<String>,
    /// Whether to limit the suppression to the class `marketing`, if the server has that class.
    pub is_marketing_only: bool,
    pub brand: Option<String>,
    pub until: Option<Timestamp>,
    pub note: Option<String>,
    /// Warnings about invalid optional cells. Each names the column and the fallback that was used.
    pub warnings: Vec<String>,
}

impl SuppressionRequest {
    pub fn to_body(&self) -> Value {
        let mut body = json!({ "channel": self.channel.name(), "address": self.address });
        // Without a kind, the server applies the same default and warns about it.
        if !self.has_default_kind {
            body["kind"] = self.kind.name().into();
        }
        let until = self.until.map(|until| until.to_string());
        for (name, value) in
            [("category", &self.category), ("brand", &self.brand), ("until", &until), ("note", &self.note)]
        {
            if let Some(value) = value {
                body[name] = value.as_str().into();
            }
        }
        if self.until.is_some() {
            // An import must not shorten a suppression that is already stored.
            body["keep_longer"] = true.into();
        }
        body
    }

    /// Returns the body to try before [`Self::to_body`], if there is one.
    pub fn to_marketing_body(&self) -> Option<Value> {
        self.is_marketing_only.then(|| {
            let mut body = self.to_body();
            body["category"] = MARKETING.into();
            body
        })
    }
}

/// Parses the rows below one header.
pub struct RowParser<'o> {
    header: Header,
    options: &'o Options,
    /// From `--kind`.
    default_kind: Option<SuppressionKind>,
    event_column: Option<EventColumn>,
    screen: RowScreener,
}

impl<'o> RowParser<'o> {
    pub fn new(mut header: Header, options: &'o Options, default_kind: Option<SuppressionKind>) -> Self {
        // An email provider's export may also list its contacts' phone numbers, but those are not suppressed, so the
        // phone column is ignored.
        let has_other_address = header.column_index("email").or(header.column_index("address")).is_some();
        if let Some(index) = header.column_index("phone").filter(|_| has_other_address) {
            header.columns[index].field = None;
        }
        let event_column = kinds::infer_from_header(&header);
        let screen = RowScreener::new(&mut header, options);
        Self { header, options, default_kind, event_column, screen }
    }

    /// Decides whether to send or skip the request that was parsed from a row.
    pub fn screen(&self, row: &Row, request: &SuppressionRequest, survey: &ConsentSurvey) -> Verdict {
        self.screen.check(&self.header, row, request, survey)
    }

    pub fn imports_with_default_kind(&self, row: &Row, survey: &ConsentSurvey) -> bool {
        let Ok(request) = self.parse(row) else { return false };
        request.has_default_kind
            && self.restore_request(row).is_none()
            && matches!(self.screen(row, &request, survey), Verdict::Import { .. })
    }

    /// Counts the row's consent values in the first pass over the file.
    pub fn observe(&self, row: &Row, survey: &mut ConsentSurvey) {
        if self.screen.has_consent_columns()
            && let Ok(request) = self.parse(row)
        {
            self.screen.observe(row, &request, survey);
        }
    }

    /// Labels the columns that were found by their values, so that they are not reported as ignored.
    pub fn label_consent_columns(&mut self, values: &[ConsentValueView]) {
        for column in
            self.header.columns.iter_mut().filter(|column| values.iter().any(|value| value.column == column.name))
        {
            column.field.get_or_insert(STATUS_LABEL);
        }
    }

    pub const fn header(&self) -> &Header {
        &self.header
    }

    /// Returns the column name and text of a field, if the row has a value for it.
    fn cell<'r>(&'r self, row: &'r Row, field: &str) -> Option<(&'r str, &'r str)> {
        let index = self.header.column_index(field)?;
        let text = row.cell(index);
        (!text.is_empty() && !words::is_missing(text)).then_some((self.header.columns[index].name.as_str(), text))
    }

    /// Returns the request that restores a row of Belfry's own export, and `None` for any other row.
    pub fn restore_request(&self, row: &Row) -> Option<Value> {
        let text = |field| self.header.column_index(field).map(|index| row.cell(index));
        let (_, token) = self.cell(row, "restore_token")?;
        Some(json!({ "channel": text("channel"), "address": text("address"), "restore_token": token }))
    }

    /// # Errors
    /// The row has no usable address. The message says what is expected and never quotes the row.
    pub fn parse(&self, row: &Row) -> Result<SuppressionRequest, String> {
        let mut warnings = Vec::new();
        let (channel, address) = self.parse_address(row, &mut warnings)?;
        let [kind, reason, category, note] = ["kind", "reason", "category", "note"].map(|field| self.cell(row, field));
        let explicit_kind = kind.and_then(|(_, text)| kinds::parse(text));
        if let (Some((column, _)), None) = (kind, explicit_kind) {
            warnings.push(format!("{column} {UNKNOWN_KIND_WARNING}"));
        }
        let row_kind = explicit_kind.or_else(|| kinds::parse(reason?.1));
        let has_time = |column: &EventColumn| row.cell(column.index).contains(char::is_numeric);
        let event_kind = self.event_column.filter(has_time).map(|column| column.kind);
        let is_failure =
            |kind: &SuppressionKind| matches!(kind, SuppressionKind::HardBounce | SuppressionKind::Complaint);
        let failure_kind = self.default_kind.or(event_kind).filter(is_failure);
        let stated_kind = row_kind.or(self.default_kind).or(failure_kind);
        let implied = self.screen.opt_out(row, channel).filter(|_| stated_kind.is_none());
        let header_kind = self.event_column.map(|column| column.kind);
        let known_kind = stated_kind.or(implied.map(|implied| implied.kind)).or(header_kind);
        let kind = known_kind.unwrap_or(SuppressionKind::Manual);
        let has_stated_cause = row_kind.or(failure_kind).is_some();
        let is_marketing_only = category.is_none() && implied.is_some_and(|implied| implied.is_marketing_only);
        let until = self.cell(row, "until").and_then(|(column, text)| {
            self.parse_until(text).map_err(|detail| warnings.push(format!("{column} {detail}"))).ok()
        });
        let category = category.map(|(_, text)| text.to_owned());
        // Bounces and complaints hold in every workspace.
        let can_have_brand = matches!(kind, SuppressionKind::Unsubscribe | SuppressionKind::Manual);
        let brand = self.cell(row, "only_brand").filter(|_| can_have_brand).map(|(_, text)| text.to_owned());
        let note = note.or(reason).map(|(_, text)| to_note(text)).filter(|note| !note.is_empty());
        Ok(SuppressionRequest {
            channel,
            address,
            kind,
            has_default_kind: known_kind.is_none() && category.is_none(),
            has_stated_cause,
            category,
            is_marketing_only,
            brand,
            until,
            note,
            warnings,
        })
    }

    /// Returns the row's channel and address. Without a channel cell, the channel is inferred from the address.
    fn parse_address(&self, row: &Row, warnings: &mut Vec<String>) -> Result<(ChannelKind, String), String> {
        let [channel, generic_address, email, phone] = ["channel", "address", "email", "phone"]
            .map(|field| self.cell(row, field).map(|(_, address_text)| address_text));
        // If the file also has an email column, `Address` is usually a postal address.
        let has_email_column = self.header.column_index("email").is_some();
        let generic_address = generic_address
            .filter(|address_text| !has_email_column || channel.is_some() || email::is_one_address(address_text));
        let address_text = generic_address.or(email).or(phone).ok_or("address is required")?;
        let channel = match channel.map(str::to_ascii_lowercase).as_deref() {
            Some("e-mail" | "mail") => ChannelKind::Email,
            Some("phone" | "text") => ChannelKind::Sms,
            Some(name) => name
                .parse()
                .map_err(|_| format!("channel must be {}", ChannelKind::list_names(supports_suppression, "or")))?,
            None if phone.is_some() || phone::is_international(address_text) || phone::is_national(address_text) => {
                ChannelKind::Sms
            }
            None => ChannelKind::Email,
        };
        let parsed_address = match channel.spec().address {
            AddressKind::Email => address::parse_email(email::without_name(&email::clean(address_text)))
                .map(|parsed_address| parsed_address.0),
            AddressKind::Phone => {
                if phone::is_ambiguous(address_text, self.options.country) {
                    warnings.push(format!("address {}", phone::AMBIGUOUS_WARNING));
                }
                phone::parse(address_text, self.options.country).and_then(|number| Ok(address::parse_phone(&number)?.0))
            }
            _ => Ok(address_text.to_owned()),
        };
        let has_several_names = channel == ChannelKind::Email && address_text.matches('<').count() > 1;
        if has_several_names || first_of_several_addresses(address_text).is_some() {
            return Err("address must be one address; put each in a row of its own".into());
        }
        Ok((channel, parsed_address.map_err(|detail| format!("address {detail}"))?))
    }

    /// Parses the expiry time. A date without a time means the end of that day, and a time without a zone is in UTC.
    fn parse_until(&self, text: &str) -> Result<Timestamp, &'static str> {
        let cell_time = time::read(text)
            .ok_or(INVALID_UNTIL_WARNING)?
            .resolve(self.options.date_order)
            .ok_or(AMBIGUOUS_UNTIL_WARNING)?;
        let local_time = match cell_time {
            CellTime::Instant(at) => return Ok(at),
            CellTime::Local(at) => at,
            CellTime::Day(day) => day.at(23, 59, 59, 0),
        };
        Offset::UTC.to_timestamp(local_time).map_err(|_| INVALID_UNTIL_WARNING)
    }
}

/// Collapses a note to one line and truncates it to the API's maximum length.
fn to_note(text: &str) -> String {
    let words = text.split(|c: char| c.is_control() || c.is_whitespace()).filter(|word| !word.is_empty());
    let line = words.take(MAX_NOTE_CHARS).collect::<Vec<_>>().join(" ");
    if line.chars().count() <= MAX_NOTE_CHARS {
        line
    } else {
        line.chars().take(MAX_NOTE_CHARS - 1).chain(['…']).collect()
    }
}

#[cfg(test)]
mod tests;
