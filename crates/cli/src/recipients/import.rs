//! Turns each row of a file into a merge patch of a profile. An empty cell leaves the stored value.

use belfry_core::text::column_name::comparison_key;
use belfry_request::address;
use belfry_request::recipient::{INVALID_AVATAR_MESSAGE, is_avatar_url};
use belfry_tables::values::{email, locale, phone, unwrap_cell, words, zone};
use belfry_tables::{
    Column, EMAIL_SYNONYMS, Field, Header, LOCALE_SYNONYMS, OptOutColumn, Options, PHONE_SYNONYMS, Row, Schema,
    TIME_ZONE_SYNONYMS,
};
use serde_json::{Value, json};

use crate::import::Target;
use crate::import::ids::RECIPIENT;

const fn field(name: &'static str, synonyms: &'static [&'static str]) -> Field {
    Field { name, synonyms, marks_header: false }
}

pub struct Profiles<'a> {
    pub options: Options,
    /// The columns to store as attributes, spelled as the attributes should be.
    pub attributes: &'a [String],
}

impl Profiles<'_> {
    /// Attributes are opt-in, because a user export may have columns such as a password hash.
    fn attribute_name<'a>(&'a self, column: &'a Column) -> Option<&'a str> {
        let chosen = self.attributes.iter().find(|name| comparison_key(name) == comparison_key(&column.name));
        let mut objects = self.attributes.iter().map(String::as_str).chain(["attributes"]);
        let member = objects.find_map(|object| column.name.strip_prefix(object)?.strip_prefix('.'));
        chosen.and_then(|path| path.rsplit('.').next()).or(member.filter(|_| !column.is_dropped(&self.options)))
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

fn has_value(cell: &str) -> bool {
    !matches!(cell, "" | "undefined") && !words::is_missing(cell) && !words::is_formula_error(cell)
}

/// Whether `Name` is the surname, as it is beside a first name alone in German, French and Swedish exports.
fn is_name_a_surname(header: &Header) -> bool {
    let first_name = header.column_index("first_name").map(|index| comparison_key(&header.columns[index].name));
    header.column_index("last_name").is_none()
        && matches!(first_name.as_deref(), Some("vorname" | "prénom" | "förnamn"))
}

fn to_one_line<'a>(parts: impl IntoIterator<Item = &'a str>) -> String {
    Vec::from_iter(parts.into_iter().flat_map(str::split_ascii_whitespace)).join(" ")
}

impl Target for Profiles<'_> {
    const SCHEMA: &'static Schema = &Schema {
        fields: &[
            RECIPIENT,
            field("name", &["fullname", "displayname", "contactname", "customername", "namn"]),
            field("first_name", &["givenname", "forename", "fname", "vorname", "förnamn", "prénom"]),
            field("last_name", &["familyname", "surname", "lname", "nachname", "efternamn", "nom"]),
            field("avatar_url", &["avatar", "picture", "pictureurl", "photourl", "imageurl", "profileimageurl"]),
            field("email", EMAIL_SYNONYMS),
            field("phone", PHONE_SYNONYMS),
            field("locale", LOCALE_SYNONYMS),
            field("time_zone", TIME_ZONE_SYNONYMS),
        ],
        bare_list_field: None,
        keeps_other_columns: false,
        json_envelopes: &["recipients", "users", "subscribers", "entries", "items", "data"],
        max_row_bytes: 64 * 1024,
    };
    const LIST_FIELD: &'static str = "recipients";
    const COUNTS: &'static [&'static str] = &["created", "updated"];
    const REMAINDER: &'static str = "unchanged";
    const STORES_OPT_OUTS: bool = true;
    const REFUSES_CONFLICTS: bool = true;

    fn json_paths(&self) -> Vec<String> {
        self.attributes.iter().cloned().chain(["attributes".to_owned()]).collect()
    }

    fn path(&self) -> String {
        "/v1/recipients".into()
    }

    fn header_warning(&self, header: &Header) -> Option<String> {
        let is_unused = |column: &&Column| {
            column.field.is_none() && self.attribute_name(column).is_none() && !column.is_dropped(&self.options)
        };
        let opt_outs = OptOutColumn::find_all(header, &self.options);
        let columns = header.columns.iter().enumerate();
        let columns = columns.filter(|(index, _)| opt_outs.iter().all(|column| column.index != *index));
        let names = columns.map(|(_, column)| column).filter(is_unused).map(|column| column.name.as_str());
        let names = Vec::from_iter(names.filter(|name| !name.is_empty())).join(", ");
        (!names.is_empty())
            .then(|| format!("not imported: {names}; keep a column with --attribute COLUMN or --map COLUMN=FIELD"))
    }

    fn item(&self, id: &str, header: &Header, row: &Row, mut warn: impl FnMut(String)) -> Value {
        let cell = |field: &str| {
            header.column_index(field).map(|index| row.cell(index)).filter(|cell| has_value(cell) && *cell != "None")
        };
        let mut item = json!({"id": id});
        let parts = match [cell("first_name"), cell("last_name"), cell("name")] {
            [Some(first), _, Some(name)]
                if is_name_a_surname(header)
                    && !name.split([' ', ',']).any(|word| first.split(' ').next() == Some(word)) =>
            {
                [Some(first), Some(name)]
            }
            [_, _, Some(name)] => [Some(name), None],
            [first, last, None] => [first, last],
        };
        if parts != [None, None] {
            item["name"] = to_one_line(parts.into_iter().flatten()).into();
        }
        for field in ["email", "phone", "locale", "time_zone", "avatar_url"] {
            match cell(field).map(|text| self.parse(field, text)) {
                Some(Ok(value)) => item[field] = value.into(),
                Some(Err(detail)) => warn(format!("{field} {detail}; the row is imported without it")),
                None => {}
            }
        }
        for (column, text) in header.columns.iter().zip(row.cells().map(unwrap_cell)) {
            if let Some(name) = self.attribute_name(column).filter(|_| has_value(text)) {
                item["attributes"][name] = to_one_line([text]).into();
            }
        }
        item
    }
}
