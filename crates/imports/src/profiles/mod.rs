//! Turns each row of a file into a merge patch of a profile. An empty cell leaves the stored value.

mod conventions;
mod onesignal;

use belfry_core::text::column_name::comparison_key;
use belfry_domain::ChannelKind;
use belfry_request::address;
use belfry_request::recipient::{INVALID_AVATAR_MESSAGE, is_avatar_url};
use belfry_tables::names::{FIRST_NAME, LAST_NAME, NAME, full_name};
use belfry_tables::values::{
    SEVERAL_ADDRESSES_WARNING, email, first_of_several_addresses, locale, phone, unwrap_cell, words, zone,
};
use belfry_tables::{
    Column, ConsentColumn, EMAIL_SYNONYMS, Field, Header, LOCALE_SYNONYMS, Options, PHONE_SYNONYMS, Row, Schema,
    TIME_ZONE_SYNONYMS, spread_json_cell,
};
use serde_json::{Value, json};

use self::conventions::Conventions;
use self::onesignal::{Columns, Status, Subscription};
use crate::Target;
use crate::ids::{JSON_ENVELOPES, RECIPIENT};
use crate::opt_outs::OptOut;

const NO_APP_WARNING: &str = "without --app, these devices get no push that names an app; repeat the import to add it";

const fn field(name: &'static str, synonyms: &'static [&'static str]) -> Field {
    Field { name, synonyms, marks_header: false }
}

const TIME_ZONE: Field = field("time_zone", TIME_ZONE_SYNONYMS);

pub struct Profiles<'a> {
    pub options: Options,
    /// The columns to store as attributes, spelled as the attributes should be.
    pub attributes: &'a [String],
    pub app: Option<&'a str>,
}

struct Attribute {
    name: String,
    text: String,
    /// The name of its column, or its path in a JSON object.
    source: String,
}

impl Profiles<'_> {
    /// Attributes are opt-in, because a user export may have columns such as a password hash.
    fn attribute_name<'a>(&'a self, column_name: &'a str, is_dropped: impl FnOnce() -> bool) -> Option<&'a str> {
        let chosen = self.attributes.iter().find(|name| comparison_key(name) == comparison_key(column_name));
        let mut objects = self.attributes.iter().map(String::as_str).chain(["attributes"]);
        let member = objects.find_map(|object| member_path(column_name, object));
        chosen.and_then(|path| path.rsplit('.').next()).or_else(|| member.filter(|_| !is_dropped()))
    }

    fn column_attribute<'a>(&'a self, column: &'a Column) -> Option<&'a str> {
        self.attribute_name(&column.name, || column.is_dropped(&self.options))
    }

    /// Whether `--attribute` names the column, or a member of the JSON objects in it.
    fn is_requested(&self, column: &Column) -> bool {
        let names_it =
            |path: &String| path.eq_ignore_ascii_case(&column.name) || member_path(path, &column.name).is_some();
        self.attributes.iter().any(names_it)
    }

    /// Returns each attribute that has a value. A cell with a JSON object is read like the same object in a JSON file.
    fn attribute_cells(&self, header: &Header, row: &Row) -> Vec<Attribute> {
        let is_escaped = has_escaped_text(header, row);
        let mut attributes = Vec::new();
        let mut add = |source: &str, name: Option<&str>, text: &str| {
            let name = name.filter(|_| has_value(text));
            attributes.extend(name.map(|name| Attribute {
                name: name.to_owned(),
                text: text.to_owned(),
                source: source.to_owned(),
            }));
        };
        for (column, cell) in header.columns.iter().zip(row.cells()) {
            let text = match cell.strip_prefix('\'') {
                Some(rest) if is_escaped => rest,
                // As in 's-Hertogenbosch.
                Some(rest) if rest.starts_with(char::is_alphabetic) && !rest.ends_with('\'') => cell,
                _ => unwrap_cell(cell),
            };
            if text.starts_with('{')
                && self.is_requested(column)
                && let Some(members) = spread_json_cell(&column.name, text, self.attributes)
            {
                members.iter().for_each(|(path, text)| add(path, self.attribute_name(path, || false), text));
            } else {
                add(&column.name, self.column_attribute(column), text);
            }
        }
        attributes
    }

    /// Returns the zone from another column, such as the `timezone_id` beside a `timezone` that holds seconds.
    fn alternative_time_zone(&self, header: &Header, row: &Row) -> Option<String> {
        let cells = header.alternative_columns(&TIME_ZONE, &self.options).into_iter().map(|index| row.cell(index));
        cells.map(unwrap_cell).find_map(zone::parse).map(Into::into)
    }

    /// Adds the device or address in a row of a OneSignal export to its item.
    fn add_subscription(
        &self,
        item: &mut Value,
        Subscription { id, channel, identifier, status, .. }: Subscription<'_>,
        is_subscribed_on: impl Fn(ChannelKind) -> bool,
    ) -> Result<(), String> {
        let is_best_source = status == Status::Subscribed && channel.is_push();
        if !is_best_source && ChannelKind::PUSH.into_iter().any(&is_subscribed_on) {
            // The language and time zone are those of a device that is in use.
            item.as_object_mut()
                .into_iter()
                .for_each(|item| item.retain(|name, _| name != "locale" && name != "time_zone"));
        }
        match (channel, status) {
            (ChannelKind::Email | ChannelKind::Sms, _)
                if status == Status::Subscribed || !is_subscribed_on(channel) =>
            {
                let field = address_field(channel);
                item[field] = self.parse(field, identifier).map_err(|detail| format!("identifier {detail}"))?.into();
            }
            (ChannelKind::WebPush, Status::Subscribed) => {
                return Err("a browser's subscription works only with the key that it was created for".into());
            }
            (_, Status::Subscribed) => {
                item["devices"] = json!([{"id": id, "kind": channel.name(), "token": identifier, "app": self.app}]);
            }
            _ => {}
        }
        Ok(())
    }

    fn parse(&self, field: &str, cell: &str) -> Result<String, &'static str> {
        match field {
            // The server refuses a row with an invalid address.
            "email" => Ok(email::clean(cell).into()),
            "phone" => phone::parse(cell, self.options.country)
                .and_then(|text| address::parse_phone(&text))
                .map(|number| number.0),
            "locale" => locale::parse(cell).map(Into::into).ok_or("is not a known language"),
            "time_zone" => zone::parse(cell).map(Into::into).ok_or("is not a known time zone"),
            _ => is_avatar_url(cell).then(|| cell.to_owned()).ok_or(INVALID_AVATAR_MESSAGE),
        }
    }
}

/// Returns `plan` for the path `metadata.plan` and the object `metadata`.
fn member_path<'p>(path: &'p str, object: &str) -> Option<&'p str> {
    let (start, rest) = path.split_at_checked(object.len())?;
    rest.strip_prefix('.').filter(|_| start.eq_ignore_ascii_case(object))
}

fn address_field(channel: ChannelKind) -> &'static str {
    if channel == ChannelKind::Email { "email" } else { "phone" }
}

fn has_value(cell: &str) -> bool {
    !matches!(cell, "" | "undefined") && !words::is_missing(cell) && !words::is_formula_error(cell)
}

/// Whether the export has put an apostrophe before every text, as Auth0 does against formula injection. A spreadsheet
/// marks only what looks like a number, and a name such as `'t Hart` has an apostrophe of its own.
fn has_escaped_text(header: &Header, row: &Row) -> bool {
    let cell = |field: &str| header.column_index(field).map(|index| row.cell(index)).filter(|cell| has_value(cell));
    let text_fields = ["recipient", "email", "name", "first_name", "last_name", "avatar_url"];
    text_fields.into_iter().filter_map(cell).all(|text| text.starts_with('\''))
        && ["recipient", "email"].into_iter().filter_map(cell).any(|text| text.contains(char::is_alphabetic))
}

fn to_one_line(text: &str) -> String {
    Vec::from_iter(text.split_ascii_whitespace()).join(" ")
}

impl Target for Profiles<'_> {
    type Survey = Conventions;

    const SCHEMA: &'static Schema = &Schema {
        fields: &[
            RECIPIENT,
            NAME,
            FIRST_NAME,
            LAST_NAME,
            field("avatar_url", &["avatar", "picture", "pictureurl", "photourl", "imageurl", "profileimageurl"]),
            field("email", EMAIL_SYNONYMS),
            field("phone", PHONE_SYNONYMS),
            field("locale", LOCALE_SYNONYMS),
            TIME_ZONE,
        ],
        bare_list_field: None,
        keeps_other_columns: false,
        json_envelopes: JSON_ENVELOPES,
        max_row_bytes: 64 * 1024,
    };
    const LIST_FIELD: &'static str = "recipients";
    const COUNTS: &'static [&'static str] = &["created", "updated"];
    const REMAINDER: &'static str = "unchanged";
    const STORES_OPT_OUTS: bool = true;
    const REFUSES_CONFLICTS: bool = true;
    const EXPECTS_ADDRESSES: bool = true;

    fn json_paths(&self) -> Vec<String> {
        self.attributes.iter().cloned().chain(["attributes".to_owned()]).collect()
    }

    fn has_rows_per_person(&self, header: &Header) -> bool {
        Columns::find(header).is_some()
    }

    fn opt_out(&self, id: &str, header: &Header, row: &Row, conventions: &Conventions) -> Option<OptOut> {
        let Subscription { channel, identifier, status, .. } = Columns::find(header)?.read(row).ok()?;
        if status != Status::OptedOut {
            return None;
        }
        let parse_address = || {
            let text = self.parse(address_field(channel), identifier).ok()?;
            if channel == ChannelKind::Email { Some(address::parse_mailbox(&text).ok()?.email.0) } else { Some(text) }
        };
        let address = if channel.is_push() { None } else { parse_address() };
        // A preference covers the whole channel, so it would also silence the person's subscribed device or address.
        (address.is_some() || !conventions.subscribers.contains(header, row, channel))
            .then(|| OptOut::new(row.line, id, channel, address, conventions.subscribers.inactive_tokens(header, row)))
    }

    fn unreachable_devices(&self, conventions: &Conventions) -> u64 {
        conventions.subscribers.unreachable_count
    }

    fn format_warning(&self, header: &Header) -> Option<&'static str> {
        match Columns::find(header) {
            Some(export) => export.warning(header).or(self.app.is_none().then_some(NO_APP_WARNING)),
            None => self.app.map(|_| "--app has no effect without OneSignal's columns id, identifier and device_type"),
        }
    }

    fn header_warning(&self, header: &Header) -> Option<String> {
        let is_unused = |column: &&Column| {
            column.field.is_none()
                && self.column_attribute(column).is_none()
                && !self.is_requested(column)
                && !column.is_dropped(&self.options)
        };
        let consent_columns = ConsentColumn::find_all(header, &self.options);
        let time_zones = header.alternative_columns(&TIME_ZONE, &self.options);
        let columns = header.columns.iter().enumerate().filter(|(index, _)| !time_zones.contains(index));
        let columns = columns.filter(|(index, _)| {
            consent_columns.iter().all(|column| column.index != *index || column.needs_evidence())
        });
        let export = Columns::find(header);
        let columns = columns.filter(|(index, _)| export.is_none_or(|export| !export.contains(*index)));
        let names = columns.map(|(_, column)| column).filter(is_unused).map(|column| column.name.as_str());
        let names = Vec::from_iter(names.filter(|name| !name.is_empty())).join(", ");
        (!names.is_empty())
            .then(|| format!("not imported: {names}; keep a column with --attribute COLUMN or --map COLUMN=FIELD"))
    }

    fn file_warnings(&self, conventions: &Conventions) -> Vec<String> {
        let is_missed = |path: &&String| !conventions.matched_paths.contains(*path);
        self.attributes
            .iter()
            .filter(is_missed)
            .map(|path| format!("no row has a value for --attribute {path}"))
            .collect()
    }

    fn observe(&self, header: &Header, row: &Row, conventions: &mut Conventions) {
        conventions.subscribers.observe(header, row);
        if let Some(index) = header.column_index("phone") {
            conventions.observe_phone(row.line, row.cell(index), &self.options);
        }
        for Attribute { name, text, source } in self.attribute_cells(header, row) {
            conventions.observe_attribute(row.line, &name, &text);
            let matches = |path: &&String| {
                comparison_key(path) == comparison_key(&source) || member_path(&source, path).is_some()
            };
            conventions.matched_paths.extend(self.attributes.iter().filter(matches).cloned());
        }
    }

    fn item(
        &self,
        id: &str,
        header: &Header,
        row: &Row,
        conventions: &Conventions,
        mut warn: impl FnMut(String),
    ) -> Value {
        let is_escaped = has_escaped_text(header, row);
        let cell = |field: &str| {
            let cell = row.cell(header.column_index(field)?);
            let cell = cell.strip_prefix('\'').filter(|_| is_escaped).unwrap_or(cell);
            (has_value(cell) && cell != "None").then_some(cell)
        };
        let mut item = json!({"id": id});
        if let Some(name) = full_name(header, cell) {
            if cell(FIRST_NAME.name).is_some_and(|first_name| to_one_line(first_name) == name) {
                item["first_name_only"] = true.into();
            }
            item["name"] = name.into();
        }
        for field in ["email", "phone", "locale", "time_zone", "avatar_url"] {
            let mut value = cell(field).map(|text| {
                let first =
                    first_of_several_addresses(text).inspect(|_| warn(format!("{field} {SEVERAL_ADDRESSES_WARNING}")));
                let text = first.unwrap_or(text);
                if field == "phone" {
                    conventions.check_phone(text, &self.options, &mut warn)?;
                }
                self.parse(field, text)
            });
            if field == "time_zone" && !matches!(value, Some(Ok(_))) {
                value = self.alternative_time_zone(header, row).map(Ok).or(value);
            }
            match value {
                Some(Ok(value)) => item[field] = value.into(),
                Some(Err(detail)) => warn(format!("{field} {detail}; the row is imported without it")),
                None => {}
            }
        }
        for Attribute { name, text, .. } in self.attribute_cells(header, row) {
            let date = conventions.to_iso_date(&name, &text, &self.options, &mut warn);
            let value = date.or_else(|| conventions.to_plain_number(&name, &text, &self.options, &mut warn));
            let to_lines = || Vec::from_iter(text.trim().lines().map(to_one_line)).join("\n");
            item["attributes"][name] = value.unwrap_or_else(to_lines).into();
        }
        if let Some(export) = Columns::find(header) {
            let is_subscribed_on = |channel| conventions.subscribers.contains(header, row, channel);
            let mut subscription = export.read(row).map_err(str::to_owned);
            if let Ok(own) = &mut subscription
                && let Some(line) = conventions.subscribers.superseding_line(header, row, own)
            {
                warn(format!(
                    "line {line} has the same token and takes precedence; the row is imported without its device"
                ));
                own.status = Status::Unreachable;
            }
            if let Err(detail) =
                subscription.and_then(|found| self.add_subscription(&mut item, found, is_subscribed_on))
            {
                warn(format!("{detail}; the row is imported without its subscription"));
            }
        }
        item
    }
}
