//! Finds a person's name in a row, whether the file has it in one column or in two.

use belfry_core::text::column_name::comparison_key;

use crate::columns::{Field, Header};
use crate::values::email;

pub const NAME: Field = Field {
    name: "name",
    synonyms: &["fullname", "displayname", "contactname", "customername", "recipientname", "namn"],
    marks_header: false,
};
pub const FIRST_NAME: Field = Field {
    name: "first_name",
    synonyms: &["givenname", "forename", "fname", "vorname", "förnamn", "prénom"],
    marks_header: false,
};
pub const LAST_NAME: Field = Field {
    name: "last_name",
    synonyms: &["familyname", "surname", "lname", "nachname", "efternamn", "nom"],
    marks_header: false,
};

/// Returns the person's name, on one line. `cell` returns the row's text for a field, or `None` if it has no value.
#[must_use]
pub fn full_name<'a>(header: &Header, cell: impl Fn(&str) -> Option<&'a str>) -> Option<String> {
    let first = cell(FIRST_NAME.name);
    let last = cell(LAST_NAME.name);
    // Identity providers use the address as the name of someone who has not entered one.
    let name = cell(NAME.name).filter(|name| first.or(last).is_none() || !email::is_one_address(name));
    let parts = match (first, name) {
        (Some(first), Some(name))
            if is_name_a_surname(header)
                && !name.split([' ', ',']).any(|word| first.split(' ').next() == Some(word)) =>
        {
            [Some(first), Some(name)]
        }
        (_, Some(name)) => [Some(name), None],
        (_, None) => [first, last],
    };
    let words = Vec::from_iter(parts.into_iter().flatten().flat_map(str::split_ascii_whitespace));
    (!words.is_empty()).then(|| words.join(" "))
}

/// Whether `Name` is the surname, as it is beside a first name alone in German, French and Swedish exports.
fn is_name_a_surname(header: &Header) -> bool {
    let first_name = header.column_index(FIRST_NAME.name).map(|index| comparison_key(&header.columns[index].name));
    header.column_index(LAST_NAME.name).is_none()
        && matches!(first_name.as_deref(), Some("vorname" | "prénom" | "förnamn"))
}
