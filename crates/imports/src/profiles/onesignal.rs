//! Reads OneSignal's export of subscriptions, which has one row for each of a person's devices and addresses.

use std::collections::HashMap;

use belfry_core::message::Address;
use belfry_core::text::column_name::comparison_key;
use belfry_domain::ChannelKind;
use belfry_request::address;
use belfry_tables::values::number::{self, DecimalMark};
use belfry_tables::values::time::{self, CellTime};
use belfry_tables::values::{id, unwrap_cell, words};
use belfry_tables::{Header, Row};
use jiff::Timestamp;
use jiff::tz::Offset;

use crate::ids::RECIPIENT;

/// The `notification_types` of a subscription that was turned off in the app (-2), on the dashboard (-22) or through
/// the API. Other values below 1 stand for a missing permission, an uninstalled app or an error.
const OPTED_OUT_TYPES: [i64; 4] = [-2, -22, -30, -31];

/// The positions of the export's own columns.
#[derive(Clone, Copy)]
pub struct Columns {
    id: usize,
    identifier: usize,
    device_type: usize,
    invalid_identifier: Option<usize>,
    notification_types: Option<usize>,
    last_active: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Subscribed,
    OptedOut,
    /// The device cannot be reached, but nobody has asked for that.
    Unreachable,
}

pub struct Subscription<'r> {
    pub id: &'r str,
    pub channel: ChannelKind,
    /// The push token, email address or phone number.
    pub identifier: &'r str,
    pub status: Status,
    last_active: Option<Timestamp>,
}

/// What all of an export's rows say about its people.
#[derive(Default)]
pub struct Subscribers {
    /// The number of subscribed rows that each person has on each channel, without the superseded ones.
    subscribed: HashMap<(String, ChannelKind), u32>,
    /// The masked tokens of each person's other push rows.
    inactive_tokens: HashMap<String, Vec<String>>,
    /// The row that decides whose each push token is. A phone that is reinstalled or changes hands has several rows.
    token_rows: HashMap<Token, TokenRow>,
    pub unreachable_count: u64,
}

#[derive(PartialEq, Eq, Hash)]
struct Token {
    channel: ChannelKind,
    text: String,
}

struct TokenRow {
    line: u64,
    person: Option<String>,
    subscription_id: String,
    status: Status,
    last_active: Option<Timestamp>,
}

impl Subscription<'_> {
    fn token(&self) -> Option<Token> {
        let text = if self.channel == ChannelKind::Apns {
            self.identifier.to_ascii_lowercase()
        } else {
            self.identifier.to_owned()
        };
        (self.channel.is_push() && !text.is_empty()).then_some(Token { channel: self.channel, text })
    }
}

impl TokenRow {
    /// The row that was last active wins. Among equals an opt-out does, then a subscription, and then the first row.
    fn precedence(&self) -> impl PartialOrd + use<> {
        (self.last_active, self.status == Status::OptedOut, self.status == Status::Subscribed)
    }
}

fn person<'r>(header: &Header, row: &'r Row) -> Option<&'r str> {
    id::read(row.cell(header.column_index(RECIPIENT.name)?))
}

impl Subscribers {
    pub fn observe(&mut self, header: &Header, row: &Row) {
        let Some(Ok(subscription)) = Columns::find(header).map(|columns| columns.read(row)) else { return };
        let Subscription { id, channel, identifier, status, last_active } = subscription;
        self.unreachable_count += u64::from(status == Status::Unreachable && channel.is_push());
        let person = person(header, row).map(str::to_owned);
        if let Some(person) = person.clone() {
            if status == Status::Subscribed {
                *self.subscribed.entry((person, channel)).or_default() += 1;
            } else if channel.is_push() {
                self.inactive_tokens
                    .entry(person)
                    .or_default()
                    .push(address::mask(channel, &Address(identifier.into())));
            }
        }
        let Some(token) = subscription.token() else { return };
        let new_row = TokenRow { line: row.line, person, subscription_id: id.to_owned(), status, last_active };
        let superseded = match self.token_rows.get(&token) {
            Some(current) if current.precedence() >= new_row.precedence() => Some(new_row),
            _ => self.token_rows.insert(token, new_row),
        };
        if let Some(TokenRow { person: Some(person), status: Status::Subscribed, .. }) = superseded {
            self.subscribed.entry((person, channel)).and_modify(|count| *count -= 1);
        }
    }

    /// Returns the line of the row that takes this subscribed row's token away from it, if there is one.
    pub fn superseding_line(&self, header: &Header, row: &Row, own: &Subscription<'_>) -> Option<u64> {
        let winner = self.token_rows.get(&own.token()?)?;
        let is_same = winner.subscription_id == own.id
            && winner.status == own.status
            && winner.person.as_deref() == person(header, row);
        (own.status == Status::Subscribed && !is_same).then_some(winner.line)
    }

    /// Returns the masked tokens with which the person in this row is not subscribed.
    pub fn inactive_tokens(&self, header: &Header, row: &Row) -> Vec<String> {
        let own = || {
            Columns::find(header)?
                .read(row)
                .ok()
                .map(|own| vec![address::mask(own.channel, &Address(own.identifier.into()))])
        };
        person(header, row)
            .and_then(|person| self.inactive_tokens.get(person))
            .cloned()
            .or_else(own)
            .unwrap_or_default()
    }

    /// Whether the person in this row has a subscribed row on `channel`.
    pub fn contains(&self, header: &Header, row: &Row, channel: ChannelKind) -> bool {
        person(header, row)
            .is_some_and(|person| self.subscribed.get(&(person.to_owned(), channel)).is_some_and(|count| *count > 0))
    }
}

fn read_integer(cell: &str) -> Option<i64> {
    let text = number::read(cell)?.resolve(Some(DecimalMark::Point))?;
    let (integer, fraction) = text.split_once('.').unwrap_or((&text, ""));
    integer.parse().ok().filter(|_| fraction.bytes().all(|digit| digit == b'0'))
}

fn read_time(cell: &str) -> Option<Timestamp> {
    match time::read(cell)?.resolve(None)? {
        CellTime::Instant(at) => Some(at),
        CellTime::Local(at) => Offset::UTC.to_timestamp(at).ok(),
        CellTime::Day(day) => Offset::UTC.to_timestamp(day.at(0, 0, 0, 0)).ok(),
    }
}

impl Columns {
    /// Returns `None` if the table is not such an export.
    pub fn find(header: &Header) -> Option<Self> {
        let position = |key: &str| header.columns.iter().position(|column| comparison_key(&column.name) == key);
        Some(Self {
            identifier: position("identifier")?,
            device_type: position("devicetype")?,
            id: position("id")?,
            invalid_identifier: position("invalididentifier"),
            notification_types: position("notificationtypes"),
            last_active: position("lastactive"),
        })
    }

    pub fn contains(self, index: usize) -> bool {
        [self.id, self.identifier, self.device_type].contains(&index)
            || [self.invalid_identifier, self.notification_types, self.last_active].contains(&Some(index))
    }

    /// Says which of the export's optional columns are missed.
    pub fn warning(self, header: &Header) -> Option<&'static str> {
        if header.column_index(RECIPIENT.name) == Some(self.id) {
            Some("each subscription becomes its own recipient; export external_user_id too")
        } else {
            self.notification_types.is_none().then_some(
                "push opt-outs look like uninstalls and end when the app registers; export notification_types too",
            )
        }
    }

    /// # Errors
    /// Why the row's subscription cannot be imported.
    pub fn read(self, row: &Row) -> Result<Subscription<'_>, &'static str> {
        let cell = |index: usize| unwrap_cell(row.cell(index));
        let optional_cell =
            |index: Option<usize>| index.map(cell).filter(|text| !text.is_empty() && !words::is_missing(text));
        let channel = match read_integer(cell(self.device_type)) {
            Some(0 | 9) => ChannelKind::Apns,
            Some(1) => ChannelKind::Fcm,
            Some(5 | 7 | 8 | 12 | 17) => ChannelKind::WebPush,
            Some(11) => ChannelKind::Email,
            Some(14) => ChannelKind::Sms,
            _ => return Err("device_type is not that of iOS, macOS, Android, a browser, email or SMS"),
        };
        let is_invalid = optional_cell(self.invalid_identifier).map(|text| match text {
            "t" | "T" | "1" => Ok(true),
            "f" | "F" | "0" => Ok(false),
            _ => words::parse_boolean(text)
                .or_else(|| words::parse_yes_or_no(text))
                .ok_or("invalid_identifier is not t or f"),
        });
        let types = optional_cell(self.notification_types)
            .map(|text| read_integer(text).ok_or("notification_types is not a number"));
        let (is_invalid, types) = (is_invalid.transpose()?, types.transpose()?);
        if is_invalid.is_none() && types.is_none() {
            return Err("neither invalid_identifier nor notification_types says whether it is subscribed");
        }
        let identifier = optional_cell(Some(self.identifier)).unwrap_or_default();
        let is_off =
            is_invalid == Some(true) || types.is_some_and(|types| types < 0 || (types == 0 && channel.is_push()));
        let status = if types.is_some_and(|types| OPTED_OUT_TYPES.contains(&types)) || (is_off && !channel.is_push()) {
            Status::OptedOut
        } else if is_off || identifier.is_empty() {
            Status::Unreachable
        } else {
            Status::Subscribed
        };
        let last_active = optional_cell(self.last_active).and_then(read_time);
        Ok(Subscription { id: cell(self.id), channel, identifier, status, last_active })
    }
}
